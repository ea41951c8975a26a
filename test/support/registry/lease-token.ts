import { encodeLeaseToken } from "../../../src/io/wire/lease-token.ts";

/** A lease token as a server issues it. */
export const aLeaseToken = encodeLeaseToken;
