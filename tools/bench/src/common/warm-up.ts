/**
 * V8 optimizes a function after many calls, so at a low rate its compiler threads stay busy for
 * about this long. A burst beforehand does not replace it, because that takes other code paths.
 */
export const LOW_RATE_WARM_UP_SECONDS = 120;
