import { LIMITS } from "./limits-kind.ts";

export const limits = { kinds: [LIMITS] };
