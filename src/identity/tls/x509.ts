/**
 * The X.509 package, which needs the polyfill while it loads. Import it only through this file: with several importers,
 * the bundler moves the package into a shared chunk that runs before their polyfills.
 */
import "reflect-metadata";
import * as x509 from "@peculiar/x509";

export { x509 };
