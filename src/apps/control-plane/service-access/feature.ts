import { ACCESS } from "./access-kind.ts";
import { BACKEND_TLS } from "./backend-tls-kind.ts";
import { NAMESPACE_ACCESS } from "./namespace-access-kind.ts";

export const serviceAccess = { kinds: [ACCESS, BACKEND_TLS, NAMESPACE_ACCESS] };
