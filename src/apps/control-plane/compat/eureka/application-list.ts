import { promisify } from "node:util";
import { gzip } from "node:zlib";
import type { ServiceView } from "../../../../core/discovery/service-view.ts";
import type { HttpAnswer } from "../../../../ports/http-answer.ts";
import type { Catalog } from "../../../../ports/registry-service.ts";
import { listedIn } from "../../reads/endpoint-index.ts";
import { Pace, SharedRuns } from "../../reads/pace.ts";
import { type Application, applicationsDocument, applicationsOf } from "./applications.ts";
import type { Format } from "./formats.ts";

const zip = promisify(gzip);

/** The highest one that takes no longer than 1. Entries are so alike that it leaves less than a twentieth of them. */
const ZIP_LEVEL = 3;

/** A service's part of the list. */
interface Part {
  readonly version: number;
  readonly applications: readonly Application[];
}

interface Encoded {
  readonly version: number;
  readonly body: Buffer;
  /** Made when a client first asks for it. */
  zipped?: HttpAnswer | Promise<HttpAnswer>;
}

/**
 * All applications in one format. Every client asks for them twice a minute, so they are encoded once per change, and then
 * only the services that changed.
 *
 * The answer to `apps/delta` is the same list: clients take each instance in it as added or changed, and compare the
 * hash with what they then have. It differs when they know an instance that is gone, and they ask for the full list. So no
 * client keeps an old one, however long it was away, and without a change it asks once. Eureka's own deltas hold the changes of
 * some minutes: a client that was away for longer may keep an instance that another one has replaced, because the hash
 * only counts statuses.
 */
export class ApplicationList {
  readonly #format: Format;
  readonly #parts = new WeakMap<ServiceView, Part>();
  readonly #updates = new SharedRuns((catalog: Catalog) => this.#update(catalog));
  #encoded: Encoded | undefined;

  constructor(format: Format) {
    this.#format = format;
  }

  answer(catalog: Catalog, acceptsGzip: boolean): HttpAnswer | Promise<HttpAnswer> {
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

  async #update(catalog: Catalog): Promise<Encoded> {
    if (this.#encoded?.version === catalog.version) return this.#encoded;
    const pace = new Pace();
    const applications: Application[] = [];
    for (const view of catalog.services()) {
      const { version } = view;
      let part = this.#parts.get(view);
      if (part?.version !== version) {
        part = {
          version,
          applications: await applicationsOf(listedIn([view]), this.#format, pace),
        };
        this.#parts.set(view, part);
      }
      for (const application of part.applications) applications.push(application);
    }
    const body = await applicationsDocument(catalog, applications, this.#format, pace);
    this.#encoded = { version: catalog.version, body };
    return this.#encoded;
  }
}
