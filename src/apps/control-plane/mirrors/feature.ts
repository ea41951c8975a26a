import { MIRROR } from "./mirror-kind.ts";

export const mirrors = { kinds: [MIRROR] };
