/** Warms a trial up until its rate is steady, which takes V8 far longer than a compiled server. */
import { sampleOf, type Trial } from './trial.js';

/** The rate is steady once this many steps in a row have not beaten the best by `GAIN`. */
const STEADY_STEPS = 4;
const GAIN = 1.03;
const STEPS_MAX = 60;
const WARM_SHARE = 0.9;

/** Returns the seconds of load that preceded the first step with 90 % of the best rate. */
export async function warmUp(trial: Trial, stepSeconds: number): Promise<number> {
  const rates: number[] = [];
  for (let steady = 0; steady < STEADY_STEPS && rates.length < STEPS_MAX; ) {
    const { rate } = await sampleOf(trial, stepSeconds);
    steady = rate > GAIN * Math.max(...rates) ? 0 : steady + 1;
    rates.push(rate);
  }
  return stepSeconds * rates.findIndex((rate) => rate >= WARM_SHARE * Math.max(...rates));
}
