import type { RunScale } from "./scale.ts";

/** How long a small run keeps repeating a measurement that fails. */
const PATIENCE_MS = 90_000;

/** Measures once at full scale. A small run shares the machine with other tests, so it retries until `isRight`. */
export async function measureWithRetries<Figure>(
  { isSmall }: RunScale,
  measure: () => Promise<Figure>,
  isRight: (figure: Figure) => boolean,
): Promise<Figure> {
  const untilMs = performance.now() + PATIENCE_MS;
  for (;;) {
    const figure = await measure();
    if (!isSmall || isRight(figure) || performance.now() > untilMs) return figure;
  }
}
