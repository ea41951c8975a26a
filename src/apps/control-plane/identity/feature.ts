import { AUTHORITY } from "./authority-store.ts";

/** The CA itself starts before the replica, whose ports need it: see `main.ts`. */
export const identity = { kinds: [AUTHORITY] };
