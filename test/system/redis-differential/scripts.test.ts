import { LuaEngine } from '../../../packages/server/src/scripting/engine.js';
import { scriptLibraries, scripts } from './families/scripts.js';
import { compareWithRedis } from './harness/differential.js';
import { ModelSubject } from './harness/model-subject.js';

compareWithRedis(
  [scripts, scriptLibraries],
  () => new ModelSubject({ scripts: new LuaEngine(() => undefined) }),
);
