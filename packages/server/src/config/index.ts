// @cashe/server/config is internal: it may change in any release.
/**
 * Node configuration: the option table, loading from flags, environment and files, and printing.
 */

export { effectiveSettings, effectiveValues } from './effective.js';
export { environmentConfig, isOptionVariable, type Variables } from './environment.js';
export { examineConfig, parseConfig, readConfigText } from './file.js';
export { GO_CONFIG_FLAG, legacyFlags, translateLegacy } from './legacy/flags.js';
export { type Loaded, loadConfig } from './load.js';
export { containerBytesFor } from './memory.js';
export { defaultText, type OptionSpec } from './option.js';
export type { ExitReason, Founder, NodeOptions, RunningNode } from './options.js';
export { effectiveJson, effectiveYaml } from './print.js';
export { exampleYaml, referenceMarkdown } from './reference.js';
export { configErrors, resolveOptions } from './resolve.js';
export { optionKeys, optionNames, optionSpecs, sectionOf, sectionTitles } from './schema.js';
export { groupsMax } from './sections/cluster.js';
export { BUILT_IN_RULES } from './sections/tls.js';
export { settingOption } from './setting-option.js';
export type { Given, Source } from './source.js';
export { parseYaml, printableYaml } from './yaml-text.js';
