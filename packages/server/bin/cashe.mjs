#!/usr/bin/env node
// The `cashe` command. It is implemented in @cashe/cli, which this package depends on for it.
import '@cashe/cli/bin/cashe.mjs';
