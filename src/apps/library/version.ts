/** A copy of the version in package.json, because a bundled application does not have that file. */
export const VERSION: string = "0.4.0";
