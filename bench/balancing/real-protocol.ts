/** Header with the milliseconds that a request takes at a server of normal speed. */
export const DEMAND = "x-demand-ms";
