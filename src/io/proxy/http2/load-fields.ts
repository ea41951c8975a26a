import type { LoadReport } from "../../../core/balancing/load-report.ts";
import { orcaReport, REPORT_HEADER, readOrcaReport } from "../../../core/balancing/orca-report.ts";
import type { AttemptListener } from "../../../ports/exchange.ts";
import { decodeOrcaReport, encodeOrcaReport, GRPC_REPORT } from "../../wire/orca-report.ts";
import { literalField } from "./block-builder.ts";
import type { RequestBlock } from "./request-block.ts";
import type { ResponseBlock } from "./response-block.ts";

/** The report in a response's head or trailers, which `ResponseBlock` has taken out of it. */
export function reportIn({ loadReport, grpcReport }: ResponseBlock): LoadReport | undefined {
  if (grpcReport !== "") return decodeOrcaReport(Buffer.from(grpcReport, "base64"));
  return readOrcaReport(loadReport);
}

/**
 * The block for the client: with the endpoint's report if it asked for one, or with that of the agent beside the endpoint.
 * @param isEnd gRPC calls report in their trailers, whether or not the client asks: none does, but some read the report.
 * @param status of the response so far, as for `attemptEnded`
 */
export function withReport(
  block: ResponseBlock,
  isEnd: boolean,
  status: number,
  { isGrpc, reportFormat }: RequestBlock,
  { ownReport }: AttemptListener,
): Buffer {
  const { bytes, loadReport, grpcReport } = block;
  if (ownReport !== undefined) {
    if (isGrpc)
      return isEnd ? withField(bytes, GRPC_REPORT, merged(ownReport(status), grpcReport)) : bytes;
    const isHead = reportFormat !== "" && block.status >= 200;
    return isHead ? withField(bytes, REPORT_HEADER, orcaReport(ownReport(status))) : bytes;
  }
  if (reportFormat === "") return isGrpc ? withField(bytes, GRPC_REPORT, grpcReport) : bytes;
  return withField(withField(bytes, REPORT_HEADER, loadReport), GRPC_REPORT, grpcReport);
}

/** Two messages of protobuf in a row are one: what the program itself says comes last, and counts. */
function merged(own: Parameters<typeof encodeOrcaReport>[0], ofProgram: string): string {
  return Buffer.concat([encodeOrcaReport(own), Buffer.from(ofProgram, "base64")]).toString(
    "base64",
  );
}

/** @param value nothing is added for `""` */
export function withField(bytes: Buffer, name: string, value: string): Buffer {
  return value === "" ? bytes : Buffer.concat([bytes, literalField(name, value)]);
}
