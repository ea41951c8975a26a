import { promisify } from "node:util";
import { gzip } from "node:zlib";
import type { ServiceCatalog } from "../../../../api/registry-service.ts";
import type { ReaderPlace } from "../../../../discovery/core/reader-places.ts";
import type { ServiceView } from "../../../../discovery/core/service-view.ts";
import { newestVersion } from "../../../../discovery/service-long-polls.ts";
import type { HttpAnswer } from "../../../../shared/http/http-answer.ts";
import { CoalescingRunner } from "../../../../shared/timing/coalescing-runner.ts";
import { EventLoopPacer } from "../../../../shared/timing/in-slices.ts";
import { iterateServiceEndpoints } from "../../reads/endpoint-index.ts";
import {
  type EurekaApplication,
  encodeApplications,
  groupIntoApplications,
} from "./applications.ts";
import type { EurekaFormat } from "./formats.ts";

const zip = promisify(gzip);

/** The highest gzip level that is as fast as level 1. It compresses the repetitive list to less than 5 %. */
const ZIP_LEVEL = 3;

interface Part {
  readonly version: number;
  readonly applications: readonly EurekaApplication[];
}

interface Encoded {
  readonly version: number;
  readonly body: Buffer;
  /** The gzipped response, created when it is first requested. */
  zipped?: HttpAnswer | Promise<HttpAnswer>;
}

/**
 * The encoded list of all applications of one namespace, in one format and for one place. Every client fetches it twice a minute, so it is cached, and only
 * changed services are encoded again.
 *
 * `apps/delta` returns the same list. Clients apply each instance as added or changed, and then compare hashes. A
 * client that still has a removed instance sees a mismatch and fetches the full list, however long it was offline.
 * Without changes, one request suffices. Eureka's own deltas cover only a few minutes, so a client that was offline for
 * longer can keep a replaced instance, because the hash only counts statuses.
 */
export class EurekaListCache {
  readonly #format: EurekaFormat;
  readonly #place: ReaderPlace;
  readonly #parts = new WeakMap<ServiceView, Part>();
  readonly #updates = new CoalescingRunner((catalog: ServiceCatalog) => this.#update(catalog));
  #encoded: Encoded | undefined;

  constructor(format: EurekaFormat, place: ReaderPlace) {
    this.#place = place;
    this.#format = format;
  }

  answer(catalog: ServiceCatalog, acceptsGzip: boolean): HttpAnswer | Promise<HttpAnswer> {
    if (this.#encoded?.version === catalog.version)
      return this.#answerWith(this.#encoded, acceptsGzip);
    return this.#updates.run(catalog).then((latest) => this.#answerWith(latest, acceptsGzip));
  }

  #answerWith(latest: Encoded, acceptsGzip: boolean): HttpAnswer | Promise<HttpAnswer> {
    const { contentType } = this.#format;
    if (!acceptsGzip) return { status: 200, body: latest.body, contentType };
    latest.zipped ??= zip(latest.body, { level: ZIP_LEVEL }).then((body) => {
      latest.zipped = { status: 200, body, contentType, headers: { "content-encoding": "gzip" } };
      return latest.zipped;
    });
    return latest.zipped;
  }

  async #update(catalog: ServiceCatalog): Promise<Encoded> {
    if (this.#encoded?.version === catalog.version) return this.#encoded;
    const pace = new EventLoopPacer();
    const applications: EurekaApplication[] = [];
    for (const view of catalog.services()) {
      const version = newestVersion(view);
      let part = this.#parts.get(view);
      if (part?.version !== version) {
        part = {
          version,
          applications: await groupIntoApplications(
            iterateServiceEndpoints([view]),
            this.#format,
            pace,
            this.#place,
          ),
        };
        this.#parts.set(view, part);
      }
      for (const application of part.applications) applications.push(application);
    }
    const body = await encodeApplications(catalog, applications, this.#format, pace);
    this.#encoded = { version: catalog.version, body };
    return this.#encoded;
  }
}
