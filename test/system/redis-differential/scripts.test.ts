import { newEngine } from '../../../packages/server/test/support/script-server.js';
import { scriptLibraries, scripts } from './families/scripts.js';
import { compareWithRedis } from './harness/differential.js';
import { ModelSubject } from './harness/model-subject.js';

compareWithRedis([scripts, scriptLibraries], () => new ModelSubject({ scripts: newEngine() }));
