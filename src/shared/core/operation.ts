/** The catch-all name for a service's operations that are not tracked individually. */
export const OTHER_OPERATION = "other";

export const MAX_OPERATION_LENGTH = 160;
