import { setting } from "./setting.ts";
import { oneOf } from "./word-fields.ts";

/** Log settings of every long-running program. */
export const logShape = {
  logFormat: setting(
    oneOf(["auto", "text", "json", "ecs"]).default("auto"),
    "<auto|text|json|ecs> text for people, json for programs, ecs for Elastic; auto is text in a terminal, else json",
  ),
};
