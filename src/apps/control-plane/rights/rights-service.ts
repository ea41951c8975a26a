import type {
  GetCallerResponse,
  GetVerdictRequest,
  GetVerdictResponse,
  ListUnidentifiedCallsResponse,
} from "../../../gen/weir/v1/rights.ts";
import type { Principal } from "../../../shared/listener/authorizer.ts";

/** Methods throw MeshError. */
export interface RightsService {
  caller(caller: Principal): GetCallerResponse;
  verdict(caller: Principal, question: GetVerdictRequest): GetVerdictResponse;
  unidentified(caller: Principal, withinSeconds: number): ListUnidentifiedCallsResponse;
}
