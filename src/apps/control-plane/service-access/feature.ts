import { ACCESS } from "./access-kind.ts";
import { BACKEND_TLS } from "./backend-tls-kind.ts";
import { MESH_ACCESS } from "./mesh-access-kind.ts";
import { NAMESPACE_ACCESS } from "./namespace-access-kind.ts";

// The default of the mesh comes first, because a namespace's isolation narrows the Access that it produces.
export const serviceAccess = { kinds: [ACCESS, BACKEND_TLS, MESH_ACCESS, NAMESPACE_ACCESS] };
