import type { Clock } from "../../../shared/timing/clock.ts";
import { repeatEvery } from "../../../shared/timing/repeat.ts";
import type { Guard } from "../rights/guard.ts";
import { maintenanceService } from "./io/maintenance-server.ts";
import { MaintenanceAccess, type MaintenanceParts } from "./maintenance-access.ts";
import { MAINTENANCE } from "./maintenance-kind.ts";
import { MaintenanceRecords, type MaintenanceRecordsOptions } from "./maintenance-records.ts";

const SWEEP_MS = 10_000;

type Dependencies = Pick<
  MaintenanceRecordsOptions,
  "registry" | "resources" | "delivery" | "discovery"
> & {
  readonly sharedClock: Clock;
};

export const maintenance = {
  kinds: [MAINTENANCE],
  assemble({ registry, resources, delivery, discovery, sharedClock: clock }: Dependencies) {
    return {
      maintenanceRecords: new MaintenanceRecords({
        registry,
        resources,
        delivery,
        discovery,
        clock,
      }),
    };
  },
  open(parts: MaintenanceParts & { readonly guard: Guard }) {
    const api = new MaintenanceAccess(parts.guard, parts);
    const stop = repeatEvery(parts.sharedClock, SWEEP_MS, () => parts.maintenanceRecords.sweep());
    return { api, grpc: () => [maintenanceService(api)], stop };
  },
};
