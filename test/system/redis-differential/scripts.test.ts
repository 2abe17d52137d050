import { newEngine } from '../../../packages/server/test/support/script-server.js';
import { scriptLibraries, scripts } from './families/scripts.js';
import { compareWithRedis } from './harness/differential.js';
import { StoreSubject } from './harness/store-subject.js';

compareWithRedis([scripts, scriptLibraries], () => new StoreSubject({ scripts: newEngine() }));
