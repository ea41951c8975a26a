import { z } from "zod";
import { wordsField } from "../../../shared/config/fields.ts";
import { setting } from "../../../shared/config/setting.ts";
import { isName } from "../../../shared/core/names.ts";

function isPattern(text: string): boolean {
  const [namespace = "", service = "", ...more] = text.split("/");
  return isName(namespace) && (service === "*" || isName(service)) && more.length === 0;
}

const pattern = z.string().refine(isPattern, {
  error: ({ input }) => `${input} names no services; write NAMESPACE/SERVICE or NAMESPACE/*`,
});

export const serviceSyncFields = {
  exportServices: setting(
    wordsField.pipe(z.array(pattern)).default([]),
    "<namespace/service,...> Weir services for which to create Kubernetes Services; NAMESPACE/* exports a whole namespace",
  ),
  clusterName: setting(
    z
      .string()
      .refine(isName, {
        error: ({ input }) => `${input} is no name; use at most 63 of a-z, 0-9 and -`,
      })
      .optional(),
    "<name> name that identifies this Kubernetes cluster on the instances that the controller registers",
    { default: "derived from the UID of the Service `kubernetes`" },
  ),
};
