import { encodeLeaseToken } from "../../../src/io/wire/lease-token.ts";

export const aLeaseToken = encodeLeaseToken;
