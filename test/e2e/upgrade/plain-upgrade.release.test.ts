import { test } from "vitest";
import { expectLosslessUpgrade } from "./small-upgrade.ts";

test("upgrading part of a plain cluster from the latest release and rolling it back fails no request and loses no state", (context) =>
  expectLosslessUpgrade("plain", context));
