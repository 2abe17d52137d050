#!/usr/bin/env node
// Starts a local cluster. It is implemented in @cashe/cli; this path is kept for existing scripts.
import '@cashe/cli/bin/local-cluster.mjs';
