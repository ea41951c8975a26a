import { expect, onTestFinished, test } from "vitest";
import { freePort } from "../../../test/support/harness/free-port.ts";
import { IS_LINUX } from "../../../test/support/harness/requirements.ts";
import { waitUntil } from "../../../test/support/harness/wait-until.ts";
import { refuseReservedPort, reservePort } from "./port-reservation.ts";

test.runIf(IS_LINUX)(
  "a reservation covers every address of a wildcard, and passes to a successor",
  async () => {
    const port = await freePort();
    const state = () =>
      refuseReservedPort({ host: "127.0.0.1", port }).then(
        () => "free",
        ({ code }) => code,
      );
    const releaseFirst = reservePort({ host: "0.0.0.0", port });
    const releaseSecond = reservePort({ host: "0.0.0.0", port });
    onTestFinished(releaseSecond);
    expect(await state()).toBe("EADDRINUSE");
    releaseFirst();
    await waitUntil(async () => expect(await state()).toBe("EADDRINUSE"));
    releaseSecond();
    await waitUntil(async () => expect(await state()).toBe("free"));
  },
);
