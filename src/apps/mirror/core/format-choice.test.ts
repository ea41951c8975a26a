import { expect, test } from "vitest";
import { RECORDED_ENTRIES } from "../../../../test/support/third-party/recorded-entries.ts";
import { ENTRY_FORMATS, type EntryFormatName } from "./entry-formats.ts";
import { chooseFormat } from "./format-choice.ts";

const spring = RECORDED_ENTRIES.spring.value;
const dubbo = RECORDED_ENTRIES.dubbo.value;
const kratos = RECORDED_ENTRIES.kratos.value;
const goZero = RECORDED_ENTRIES["go-zero"].value;

test.each<[string, EntryFormatName, "given" | "default", Record<string, string>, RegExp]>([
  ["an empty folder", "grpc-go", "default", {}, /^grpc-go$/],
  ["go-zero", "grpc-go", "default", { 7: goZero }, /^go-zero$/],
  ["Kratos and a stray key", "grpc-go", "default", { a: kratos, db: "db:5432" }, /^kratos$/],
  ["Spring", "curator", "given", { a: spring }, /^spring$/],
  ["only an earlier mirror's entries", "curator", "default", { "weir:a": dubbo }, /^dubbo$/],
  [
    "an earlier mirror's wrong guess",
    "grpc-go",
    "default",
    { "weir:a": '{"Addr":"a:1"}', 7: goZero },
    /^go-zero$/,
  ],
  [
    "a stray entry of another format",
    "curator",
    "default",
    { "weir:a": spring, a: spring, b: dubbo },
    /^spring$/,
  ],
  ["an unknown entry and a flag", "kratos", "given", { a: "?" }, /^kratos$/],
  ["an unknown entry", "grpc-go", "default", { a: "?" }, /shop\/a has an unknown format/],
  [
    "an assumption and a stray address",
    "grpc-go",
    "default",
    { "weir:a": '{"Addr":"a:1"}', b: "http://b:80" },
    /^grpc-go$/,
  ],
  [
    "an assumption and a marker",
    "grpc-go",
    "default",
    { "weir:a": '{"Addr":"a:1"}', lock: "2020-01-01T10:20:30Z" },
    /^grpc-go$/,
  ],
  [
    "a recognised format and an unknown instance",
    "grpc-go",
    "default",
    { "weir:a": kratos, b: "http://b:80" },
    /^kratos$/,
  ],
  ["mixed formats", "curator", "default", { a: spring, b: dubbo }, /shop\/b has the format dubbo/],
  ["another format than the flag", "serverset", "given", { a: spring }, /has the format spring/],
  ["Dubbo's interfaces", "dubbo", "given", { "tri%3A%2F%2Fa": "" }, /interface-level/],
])("the format or refusal for %s", (_, name, source, entries, expected) => {
  const mirrored = {
    namespace: "default",
    service: "orders",
    path: "shop",
    registry: "other",
    mark: "weir:",
    format: ENTRY_FORMATS[name],
    isFormatGiven: source === "given",
  };
  const { format, refusal } = chooseFormat(mirrored, new Map(Object.entries(entries)), undefined);
  expect(format?.name ?? refusal).toMatch(expected);
});
