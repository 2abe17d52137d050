#!/usr/bin/env node
import '@cashe/server/bin/local-cluster.mjs';
