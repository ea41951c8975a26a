import { isIP } from "node:net";
import { TrustedProxies as Networks } from "../request/client-address.ts";
import { denialResponse, type FilterFactory } from "./filter.ts";

/** Admits clients by IP address. A client without a valid address is always rejected. */
export const open: FilterFactory<"networks"> = (use) => {
  const allowed = use.spec.allow && new Networks(use.spec.allow);
  const denied = use.spec.deny && new Networks(use.spec.deny);
  const refusal = denialResponse(use, 403, "does not admit this client's address");
  return ({ clientAddress: address }) => {
    const isAdmitted =
      isIP(address) !== 0 && !denied?.trusts(address) && allowed?.trusts(address) !== false;
    return isAdmitted ? undefined : refusal;
  };
};
