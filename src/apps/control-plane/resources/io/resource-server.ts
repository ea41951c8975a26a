import { pageFromWire } from "../../../../api/grpc/lease-keys.ts";
import { changeFromWire } from "../../../../api/grpc/policy-server.ts";
import {
  type Resource,
  type ResourceChange,
  type ResourceServiceServer,
  ResourceServiceService,
} from "../../../../gen/weir/v1/resource.ts";
import { checkBatchLimit } from "../../../../shared/core/batch-limit.ts";
import { DEFAULT_NAMESPACE } from "../../../../shared/core/names.ts";
import { type ResourceName, splitResourceKey } from "../../../../shared/core/resource.ts";
import { checkName } from "../../../../shared/core/validate-names.ts";
import { invalidArgument } from "../../../../shared/core/violations.ts";
import { unaryHandler } from "../../../../shared/grpc/server/handler.ts";
import type { GrpcService } from "../../../../shared/grpc/server/server.ts";
import { durationToMs } from "../../../../shared/wire/duration.ts";
import { safeIntegerFromWire } from "../../../../shared/wire/parts.ts";
import { pendingReasonToWire } from "../../../../shared/wire/pending-reason.ts";
import type { Revision } from "../core/revision.ts";
import type { ResourceChangeResult, ResourceService } from "../resource-service.ts";

const DEFAULT_DEADLINE_MS = 30_000;
const MAX_DEADLINE_MS = 600_000;

export function resourceService(resources: ResourceService): GrpcService {
  const handlers: ResourceServiceServer = {
    applyResources: unaryHandler(async (request, { principal }) => {
      checkBatchLimit(request.resources.length, "resources");
      const wanted = request.resources.map(({ name, spec, etag }, i) => {
        const source = request.sources[i]?.slice(-200) ?? "";
        const named = nameFromWire(name, `${source || `resources[${i}]`}: `);
        return { ...named, spec, etag, source, isImported: request.imported };
      });
      const changed = await resources.apply(
        principal,
        wanted,
        changeFromWire({ ...request, etag: "" }),
      );
      const notes = [resources.warning, ...new Set(changed.map(({ whyKept }) => whyKept))];
      return { changes: changed.map(changeToWire), warning: notes.filter(Boolean).join("; ") };
    }),
    getResource: unaryHandler(({ name }, { principal }) => ({
      resource: revisionToWire(resources.get(principal, nameFromWire(name))),
    })),
    listResources: unaryHandler((request, { principal }) => {
      const page = resources.list(
        principal,
        request.kind,
        request.namespace,
        pageFromWire(request),
      );
      return { resources: page.items.map(revisionToWire), nextPageToken: page.nextPageToken };
    }),
    deleteResource: unaryHandler(async (request, { principal }) => {
      const name = nameFromWire(request.name);
      return {
        change: changeToWire(await resources.delete(principal, name, changeFromWire(request))),
      };
    }),
    listResourceRevisions: unaryHandler(({ name }, { principal }) => ({
      revisions: resources.history(principal, nameFromWire(name)).map(revisionToWire),
    })),
    rollbackResource: unaryHandler(async (request, { principal }) => {
      const name = nameFromWire(request.name);
      const revision = safeIntegerFromWire(request.revision, "revision");
      const changed = await resources.rollback(principal, name, revision, changeFromWire(request));
      return { change: changeToWire(changed) };
    }),
    waitForResource: unaryHandler(async (request, { principal, signal }) => {
      const limits = { deadlineMs: deadlineOf(durationToMs(request.deadline)), signal };
      const revision = safeIntegerFromWire(request.revision, "revision");
      const { pending, agentCount } = await resources.wait(
        principal,
        nameFromWire(request.name),
        revision,
        limits,
      );
      return {
        pending: pending.map(({ kind, ...agent }) => ({
          ...agent,
          reason: pendingReasonToWire(kind),
        })),
        agentCount,
      };
    }),
    listResourceKinds: unaryHandler((_, { principal }) => ({ kinds: resources.kinds(principal) })),
  };
  return { definition: ResourceServiceService, handlers };
}

function deadlineOf(ms = DEFAULT_DEADLINE_MS): number {
  if (ms >= 0 && ms <= MAX_DEADLINE_MS) return ms;
  throw invalidArgument([{ field: "deadline", description: "must be 0 to 10 minutes" }]);
}

/** @throws MeshError INVALID_ARGUMENT naming the field */
function nameFromWire(message: ResourceName | undefined, prefix = ""): ResourceName {
  const { kind = "", name = "" } = message ?? {};
  const namespace = message?.namespace || DEFAULT_NAMESPACE;
  const found = checkName(
    checkName(undefined, `${prefix}namespace`, namespace),
    `${prefix}name`,
    name,
  );
  if (found !== undefined) throw invalidArgument(found);
  return { kind: kind.slice(0, 64), namespace, name };
}

function revisionToWire({ key, spec, etag, revision, changedAtMs, changedBy }: Revision): Resource {
  return {
    name: splitResourceKey(key),
    spec: spec ?? "",
    etag: spec === undefined ? "" : etag,
    revision: BigInt(revision),
    changedAt: changedAtMs === 0 ? undefined : new Date(changedAtMs),
    changedBy,
  };
}

function changeToWire({ revision, formerSpec = "" }: ResourceChangeResult): ResourceChange {
  return { resource: revisionToWire(revision), formerSpec };
}
