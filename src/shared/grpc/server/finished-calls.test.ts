import { status as Code } from "@grpc/grpc-js";
import { expect, test } from "vitest";
import { FinishedCallCounter } from "./finished-calls.ts";

const REGISTER = "/weir.v1.RegistryService/Register";

test("finished calls are counted by method and status, and zero counts are not listed", () => {
  const finished = new FinishedCallCounter();
  const registered = finished.of(REGISTER);
  finished.of("/weir.v1.RegistryService/Renew");
  registered(Code.OK);
  registered(Code.OK);
  registered(Code.UNAUTHENTICATED);
  const method = "weir.v1.RegistryService/Register";
  expect(finished.list()).toEqual([
    { method, code: "OK", count: 2 },
    { method, code: "UNAUTHENTICATED", count: 1 },
  ]);
});

test("finished calls of the same method and status are counted together", () => {
  const finished = new FinishedCallCounter();
  finished.of(REGISTER)(Code.ABORTED);
  finished.of(REGISTER)(Code.ABORTED);
  expect(finished.list()).toMatchObject([{ code: "ABORTED", count: 2 }]);
});
