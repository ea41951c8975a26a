import { z } from "zod";
import { wordsField } from "./fields.ts";
import { setting } from "./setting.ts";

/** A lone `*` is not accepted, because it would turn off the protection against DNS rebinding. */
const hostPattern = z.string().regex(/^((\*\.)?[\w-]+(\.[\w-]+)*|\[[\da-f:]+\])$/i, {
  error: ({ input }) =>
    `${input} is not a host name; write weir.example.com or *.example.com, without a scheme, port or path`,
});

/** The `adminHosts` setting of every program that has an admin port. */
export const adminHostsSetting = setting(
  wordsField.pipe(z.array(hostPattern)).default([]),
  "<names> host names that the admin port accepts in addition to this machine's own, such as weir.example.com or *.example.com",
);
