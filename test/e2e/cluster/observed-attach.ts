import type {
  AttachListener,
  AttachSession,
  AttachSource,
  LeaseIdentifier,
} from "../../../src/client/attach-source.ts";

/** Wraps `source` to report attachments and confirmed deregistrations, which the client does not expose. */
export function observeAttachSource(
  source: AttachSource,
  told: { attached(replicaId: string): void; deregistered(lease: LeaseIdentifier): void },
): AttachSource {
  return {
    open(destination, hello, listener) {
      const asked = new Map<number, readonly LeaseIdentifier[]>();
      const session = source.open(destination, hello, observedListener(listener, asked, told));
      return { ...session, deregister: deregisterOf(session, asked) };
    },
  };
}

function deregisterOf(session: AttachSession, asked: Map<number, readonly LeaseIdentifier[]>) {
  return (requestId: number, leases: readonly LeaseIdentifier[]): void => {
    asked.set(requestId, leases);
    session.deregister(requestId, leases);
  };
}

function observedListener(
  listener: AttachListener,
  asked: Map<number, readonly LeaseIdentifier[]>,
  told: { attached(replicaId: string): void; deregistered(lease: LeaseIdentifier): void },
): AttachListener {
  return {
    ...listener,
    welcome(welcome) {
      told.attached(welcome.replicaId);
      listener.welcome(welcome);
    },
    deregistered(requestId) {
      for (const lease of asked.get(requestId) ?? []) told.deregistered(lease);
      asked.delete(requestId);
      listener.deregistered(requestId);
    },
    end(end) {
      told.attached("");
      listener.end(end);
    },
  };
}
