import { setting } from "./setting.ts";
import { enumField } from "./word-fields.ts";

export const logShape = {
  logFormat: setting(
    enumField(["auto", "text", "json", "ecs"]).default("auto"),
    "<auto|text|json|ecs> log format; `ecs` is the Elastic Common Schema, and `auto` selects text in a terminal and JSON otherwise",
  ),
};
