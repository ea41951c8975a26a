import {
  DEFAULT_DATACENTER,
  OwnDatacenter,
} from "../../../src/apps/control-plane/compat/datacenter.ts";
import { systemClock } from "../../../src/shared/timing/system-clock.ts";
import { quietLog } from "./control-plane.ts";

export const defaultDatacenter = new OwnDatacenter([DEFAULT_DATACENTER], systemClock, quietLog);
