import { isIP, isIPv4, isIPv6, SocketAddress } from "node:net";
import { ipv6Groups, withoutIpv4Mapping } from "../../shared/core/ip-address.ts";

/** The addresses in a header of HAProxy's PROXY protocol. Source: its proxy-protocol.txt. */
export interface ProxiedAddresses {
  readonly source: IpAndPort;
  /** The address that the client connected to. */
  readonly destination: IpAndPort;
}

export interface IpAndPort {
  /** IPv4 or IPv6, without brackets. */
  readonly address: string;
  readonly port: number;
}

export interface ProxyHeader {
  /** The offset of the first byte after the header. */
  readonly end: number;
  /** `undefined` for the proxy's own connections, such as health checks, and for non-IP connections. */
  readonly addresses: ProxiedAddresses | undefined;
}

const SIGNATURE = Buffer.from("\r\n\r\n\0\r\nQUIT\n", "latin1");

const LINE_START = Buffer.from("PROXY ");
const LINE = /^PROXY TCP([46]) ([\da-fA-F:.]+) ([\da-fA-F:.]+) (\d{1,5}) (\d{1,5})$/;
const MAX_LINE_BYTES = 107;

/** The size of a version 2 header's fixed part: signature, command, family and length. */
const FIXED_BYTES = 16;

/** Equals HAProxy's buffer size, which leaves room for extensions such as certificate names. */
const MAX_HEADER_BYTES = 16 * 1024;

const LOCAL = 0x20;
const PROXY = 0x21;

const STREAM_OVER_IPV4 = 0x11;
const STREAM_OVER_IPV6 = 0x21;

/** Length of the addresses and ports, by family and transport. Datagrams are not supported. */
const ADDRESS_BYTES: ReadonlyMap<number, number> = new Map([
  [0x00, 0],
  [STREAM_OVER_IPV4, 12],
  [STREAM_OVER_IPV6, 36],
  [0x31, 216],
]);

/**
 * @param bytes all bytes received so far.
 * @returns `undefined` for an incomplete header; a message for an invalid one.
 */
export function readProxyHeader(bytes: Buffer): ProxyHeader | string | undefined {
  const beginsWith = (signature: Buffer): boolean =>
    bytes.subarray(0, signature.length).equals(signature.subarray(0, bytes.length));
  if (beginsWith(SIGNATURE)) return readVersion2(bytes);
  return beginsWith(LINE_START) ? readVersion1(bytes) : "it does not begin with a PROXY header";
}

function readVersion1(bytes: Buffer): ProxyHeader | string | undefined {
  const lineEnd = bytes.subarray(0, MAX_LINE_BYTES).indexOf("\r\n");
  if (lineEnd === -1)
    return bytes.length < MAX_LINE_BYTES
      ? undefined
      : `its PROXY line is longer than ${MAX_LINE_BYTES} bytes`;
  const [line, end] = [bytes.toString("latin1", 0, lineEnd), lineEnd + 2];
  if (/^PROXY UNKNOWN( |$)/.test(line)) return { end, addresses: undefined };
  const [, version, from = "", to = "", fromPort, toPort] = LINE.exec(line) ?? [];
  const [source, destination] = [
    [from, fromPort],
    [to, toPort],
  ].map(([address = "", port]) =>
    isIP(address) === Number(version) && Number(port) <= 65_535
      ? { address: canonical(address), port: Number(port) }
      : undefined,
  );
  if (source === undefined || destination === undefined) return "its PROXY line is invalid";
  return { end, addresses: { source, destination } };
}

function canonical(address: string): string {
  const family = isIPv4(address) ? "ipv4" : "ipv6";
  return withoutIpv4Mapping(new SocketAddress({ address, family }).address);
}

function readVersion2(bytes: Buffer): ProxyHeader | string | undefined {
  if (bytes.length < FIXED_BYTES) return undefined;
  const command = bytes.readUInt8(12);
  const family = bytes.readUInt8(13);
  const length = bytes.readUInt16BE(14);
  if (command !== LOCAL && command !== PROXY) return "its PROXY header has an unknown command";
  const addressBytes = ADDRESS_BYTES.get(family);
  // The addresses of a LOCAL command are ignored.
  if (command === PROXY && addressBytes === undefined) {
    return "its PROXY header is not about a connection";
  }
  const end = FIXED_BYTES + length;
  if (end > MAX_HEADER_BYTES) return `its PROXY header is larger than ${MAX_HEADER_BYTES} bytes`;
  if (command === PROXY && length < (addressBytes ?? 0)) return "its PROXY header is too short";
  if (bytes.length < end) return undefined;
  return { end, addresses: command === PROXY ? addressesOf(bytes, family) : undefined };
}

function addressesOf(bytes: Buffer, family: number): ProxiedAddresses | undefined {
  if (family !== STREAM_OVER_IPV4 && family !== STREAM_OVER_IPV6) return undefined;
  const size = family === STREAM_OVER_IPV4 ? 4 : 16;
  const at = (start: number) => addressText(bytes.subarray(start, start + size));
  const ports = FIXED_BYTES + 2 * size;
  return {
    source: { address: at(FIXED_BYTES), port: bytes.readUInt16BE(ports) },
    destination: { address: at(FIXED_BYTES + size), port: bytes.readUInt16BE(ports + 2) },
  };
}

/** Encodes a version 2 header. Without `addresses`, the endpoint uses the connection's own addresses. */
export function encodeProxyHeader(addresses: ProxiedAddresses | undefined): Buffer {
  if (addresses === undefined) return headerOf(LOCAL, 0, []);
  const source = addressBytes(addresses.source.address);
  const destination = addressBytes(addresses.destination.address);
  const isIpv4 = source.length === 4 && destination.length === 4;
  // Both addresses must have the same family, so IPv4 is mapped to IPv6 if needed.
  const wide = (address: Buffer) => (isIpv4 ? address : asIpv6(address));
  const ports = Buffer.alloc(4);
  ports.writeUInt16BE(addresses.source.port, 0);
  ports.writeUInt16BE(addresses.destination.port, 2);
  const family = isIpv4 ? STREAM_OVER_IPV4 : STREAM_OVER_IPV6;
  return headerOf(PROXY, family, [wide(source), wide(destination), ports]);
}

function headerOf(command: number, family: number, parts: readonly Buffer[]): Buffer {
  const content = Buffer.concat(parts);
  const fixed = Buffer.alloc(FIXED_BYTES);
  SIGNATURE.copy(fixed);
  fixed.writeUInt8(command, 12);
  fixed.writeUInt8(family, 13);
  fixed.writeUInt16BE(content.length, 14);
  return Buffer.concat([fixed, content]);
}

const MAPPED = Buffer.from("00000000000000000000ffff", "hex");

function asIpv6(address: Buffer): Buffer {
  return address.length === 4 ? Buffer.concat([MAPPED, address]) : address;
}

function addressText(bytes: Buffer): string {
  if (bytes.length === 4) return bytes.join(".");
  // Listeners on all addresses report IPv4 clients as IPv4-mapped IPv6.
  if (bytes.subarray(0, MAPPED.length).equals(MAPPED)) return bytes.subarray(12).join(".");
  const groups = bytes.toString("hex").match(/.{4}/g) ?? [];
  return new SocketAddress({ address: groups.join(":"), family: "ipv6" }).address;
}

/** @param text an IP address, maybe with a zone. */
function addressBytes(text: string): Buffer {
  const [address = ""] = withoutIpv4Mapping(text).split("%");
  if (isIPv4(address)) return Buffer.from(address.split(".").map(Number));
  if (!isIPv6(address)) return Buffer.alloc(4);
  const groups = ipv6Groups(address);
  return Buffer.from(groups.map((group) => group.padStart(4, "0")).join(""), "hex");
}
