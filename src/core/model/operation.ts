/** Stands for all operations of a service that have no row of their own. */
export const OTHER = "other";

export const MAX_OPERATION_LENGTH = 160;
