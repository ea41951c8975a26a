/** A moving average that knows how many samples it stands on. */
export class Mean {
  // Numbers from the start: V8 allocates for each write to a field that was once `undefined`.
  value = 0;
  /** Need not be whole: old samples count less. */
  count = 0;

  constructor(value = 0, count = 0) {
    this.value = value;
    this.count = count;
  }

  /** @param window the newest sample counts as one of at most so many. @param weight above 0, up to 1 */
  add(sample: number, window: number, weight = 1): void {
    this.count = Math.min(window, this.count + weight);
    this.value += ((sample - this.value) * weight) / this.count;
  }
}

/** One time counts as at most e^2 times the usual one: it may be a download, or a pause of the garbage collector. */
export const MAX_DEVIATION = 2;

/** With fewer samples, the exception may be the mean rather than the newest one. */
export const FEW_SAMPLES = 8;

/** Of the logarithms of times. Times differ by factors, so this is far steadier than their own mean. */
export class LogTimeMean extends Mean {
  override add(logTime: number, window: number): void {
    if (this.count < FEW_SAMPLES) this.value = Math.min(this.value, logTime + MAX_DEVIATION);
    super.add(this.count === 0 ? logTime : Math.min(logTime, this.value + MAX_DEVIATION), window);
  }
}

/** What is left of a difference after its tolerance, with its sign. */
export function beyond(difference: number, tolerance: number): number {
  if (Math.abs(difference) <= tolerance) return 0;
  return difference > 0 ? difference - tolerance : difference + tolerance;
}
