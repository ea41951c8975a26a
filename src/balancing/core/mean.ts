export class MovingAverage {
  // Initialised to numbers, because V8 allocates on each write to a field that was once `undefined`.
  value = 0;
  /** The effective number of samples. May be fractional, because old samples count less. */
  count = 0;

  constructor(value = 0, count = 0) {
    this.value = value;
    this.count = count;
  }

  /** @param window the maximum effective sample count. @param weight the sample's weight, above 0 and up to 1 */
  add(sample: number, window: number, weight = 1): void {
    this.count = Math.min(window, this.count + weight);
    this.value += ((sample - this.value) * weight) / this.count;
  }
}

/** Caps a sample at e^2 times the typical time, because a slower sample may be a download or a garbage collection pause. */
export const MAX_LOG_DEVIATION = 2;

/** With fewer samples than this, a large gap may mean that the mean is wrong, not that the new sample is an outlier. */
export const MIN_STABLE_SAMPLES = 8;

/** A moving average of the logarithms of durations. Far steadier than a plain mean, as durations vary by factors. */
export class LogTimeMean extends MovingAverage {
  override add(logTime: number, window: number): void {
    if (this.count < MIN_STABLE_SAMPLES)
      this.value = Math.min(this.value, logTime + MAX_LOG_DEVIATION);
    super.add(
      this.count === 0 ? logTime : Math.min(logTime, this.value + MAX_LOG_DEVIATION),
      window,
    );
  }
}

/** Returns the signed amount by which a difference exceeds the tolerance, or 0 if it is within the tolerance. */
export function excessOverTolerance(difference: number, tolerance: number): number {
  if (Math.abs(difference) <= tolerance) return 0;
  return difference > 0 ? difference - tolerance : difference + tolerance;
}
