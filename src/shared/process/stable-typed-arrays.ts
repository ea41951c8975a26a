/**
 * Makes V8 give up its assumption that no typed array has a changed prototype. Node breaks that assumption with the first
 * Buffer that native code creates, such as an HTTP/2 ping's payload. If that happens under traffic, V8 discards and
 * recompiles most of the request path (Node 24). Call at process start.
 */
export function stabiliseTypedArrays(): void {
  Object.setPrototypeOf(new Uint8Array(0), Buffer.prototype);
}
