/** A gateway marks its requests with this header, so that downstream agents reveal no mesh details to the client. */
export const PUBLIC_REQUEST_HEADER = "x-weir-public";

/** Carries a `RequestView` from a caller to an inbound listener. No listener passes it on. */
export const VIEW_HEADER = "x-weir-view";

/** The generic error message for clients outside the mesh. */
export function publicErrorMessage(status: number, reason: string): string {
  return `Error ${status} (${reason}).`;
}
