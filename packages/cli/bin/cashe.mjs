#!/usr/bin/env node
import '@cashe/server/bin/cashe.mjs';
