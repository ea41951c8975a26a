import { encodeLeaseToken } from "../../../src/registry/wire/lease-token.ts";

export const aLeaseToken = encodeLeaseToken;
