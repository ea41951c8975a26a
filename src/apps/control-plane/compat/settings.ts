import { z } from "zod";
import { addressField, wordsField } from "../../../shared/config/fields.ts";
import { setting } from "../../../shared/config/setting.ts";
import { DEFAULT_DATACENTER } from "./datacenter.ts";
import { readerShape } from "./reader-settings.ts";

const datacenterName = z
  .string()
  .toLowerCase()
  .regex(
    /^[\w-]{1,63}$/,
    "must have 1 to 63 letters, digits, hyphens and underscores, such as eu-west",
  );

export const compatShape = {
  dns: setting(
    addressField.optional(),
    "<host:port> listen address for DNS service discovery (UDP and TCP)",
  ),
  consul: setting(
    addressField.optional(),
    "<host:port> listen address for the Consul-compatible HTTP API (usually port 8500)",
  ),
  datacenter: setting(
    wordsField
      .pipe(z.array(datacenterName).min(1, "is empty; name a datacenter, such as dc1"))
      .default([DEFAULT_DATACENTER]),
    "<names> Consul datacenter names that mean this mesh, in the Consul API and in DNS. Responses show the first name, and queries for other datacenters fail",
  ),
  eureka: setting(
    addressField.optional(),
    "<host:port> listen address for the Eureka-compatible API (usually port 8761)",
  ),
  nacos: setting(
    addressField.optional(),
    "<host:port> listen address for the Nacos-compatible gRPC API (usually port 9848). Nacos clients connect to their configured port plus 1000",
  ),
  nacosHttp: setting(
    addressField.optional(),
    "<host:port> listen address for the Nacos-compatible HTTP API (usually port 8848)",
  ),
  registryHosts: setting(
    wordsField.pipe(z.array(z.string().toLowerCase())).default([]),
    "<names> public DNS names that the Consul, Eureka and Nacos HTTP listeners accept in the Host header",
  ),
  ...readerShape,
};
