import { classifyFieldName, type FieldName } from "./field-names.ts";

/** Names and values, starting at index 1. Source: RFC 7541, appendix A. */
const TEXT = `
:authority
:method GET
:method POST
:path /
:path /index.html
:scheme http
:scheme https
:status 200
:status 204
:status 206
:status 304
:status 400
:status 404
:status 500
accept-charset
accept-encoding gzip, deflate
accept-language
accept-ranges
accept
access-control-allow-origin
age
allow
authorization
cache-control
content-disposition
content-encoding
content-language
content-length
content-location
content-range
content-type
cookie
date
etag
expect
expires
from
host
if-match
if-modified-since
if-none-match
if-range
if-unmodified-since
last-modified
link
location
max-forwards
proxy-authenticate
proxy-authorization
range
referer
refresh
retry-after
server
set-cookie
strict-transport-security
transfer-encoding
user-agent
vary
via
www-authenticate
`;

export interface StaticField {
  readonly name: FieldName;
  readonly value: string;
}

function staticField(line: string): StaticField {
  const [name = "", ...value] = line.split(" ");
  return { name: classifyFieldName(name), value: value.join(" ") };
}

/** The HPACK static table. Its indexes start at 1. */
export const STATIC_FIELDS: readonly StaticField[] = TEXT.split("\n").slice(0, -1).map(staticField);
