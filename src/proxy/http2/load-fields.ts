import {
  decodeOrcaReport,
  encodeOrcaReport,
  GRPC_LOAD_REPORT_TRAILER,
} from "../../balancing/binary-orca-report.ts";
import type { LoadReport } from "../../balancing/core/load-report.ts";
import {
  formatOrcaReport,
  REPORT_HEADER,
  readOrcaReport,
} from "../../balancing/core/orca-report.ts";
import type { AttemptListener } from "../exchange.ts";
import { encodeLiteralField } from "./block-builder.ts";
import type { RequestHeaderBlock } from "./request-block.ts";
import type { ResponseHeaderBlock } from "./response-block.ts";

export function readLoadReportInBlock({
  loadReport,
  grpcReport,
}: ResponseHeaderBlock): LoadReport | undefined {
  if (grpcReport !== "") return decodeOrcaReport(Buffer.from(grpcReport, "base64"));
  return readOrcaReport(loadReport);
}

/**
 * Returns the block for the client, adding the endpoint's or this agent's load report if needed.
 * @param isEnd gRPC trailers always carry the report, because gRPC clients never request it but some read it.
 * @param status the response's status so far, as passed to `attemptEnded`
 */
export function blockWithLoadReport(
  block: ResponseHeaderBlock,
  isEnd: boolean,
  status: number,
  { isGrpc, reportFormat }: RequestHeaderBlock,
  { ownReport }: AttemptListener,
): Buffer {
  const { bytes, loadReport, grpcReport } = block;
  if (ownReport !== undefined) {
    if (isGrpc)
      return isEnd
        ? appendHeaderBlockField(
            bytes,
            GRPC_LOAD_REPORT_TRAILER,
            merged(ownReport(status), grpcReport),
          )
        : bytes;
    const isHead = reportFormat !== "" && block.status >= 200;
    return isHead
      ? appendHeaderBlockField(bytes, REPORT_HEADER, formatOrcaReport(ownReport(status)))
      : bytes;
  }
  if (reportFormat === "")
    return isGrpc ? appendHeaderBlockField(bytes, GRPC_LOAD_REPORT_TRAILER, grpcReport) : bytes;
  return appendHeaderBlockField(
    appendHeaderBlockField(bytes, REPORT_HEADER, loadReport),
    GRPC_LOAD_REPORT_TRAILER,
    grpcReport,
  );
}

/** Merges two ORCA reports by concatenating their protobuf encodings. The application's report is last, so it wins. */
function merged(own: Parameters<typeof encodeOrcaReport>[0], ofProgram: string): string {
  return Buffer.concat([encodeOrcaReport(own), Buffer.from(ofProgram, "base64")]).toString(
    "base64",
  );
}

/** Appends a field to a header block, unless `value` is empty. */
export function appendHeaderBlockField(bytes: Buffer, name: string, value: string): Buffer {
  return value === "" ? bytes : Buffer.concat([bytes, encodeLiteralField(name, value)]);
}
