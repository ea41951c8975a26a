package mesh

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	api "weir.dev/mesh/weirv1"
)

const (
	drainTimeout = 20 * time.Second
	// Covers the longest time for which a registry's clients cache a list by default.
	listTimeout = 2 * time.Minute
	// Docker kills a container after 10 s, so an outage must not use up that time. Other drains wait for a restarting replica.
	outageTimeout = 5 * time.Second
)

// Close drains and deregisters the instance. Keep serving requests until Close returns. The context limits the drain,
// which takes at most 20 s without a deadline, or 2 min while clients have the instance in cached lists. Do not pass a
// context that a signal has already cancelled.
//
// An error means that agents may still use the instance. The registration is closed in either case.
func (r *Registration) Close(ctx context.Context) error {
	r.closing.Lock()
	defer r.closing.Unlock()
	if r.Status() == Closed {
		return nil
	}
	_, replica := r.position()
	drains := &connection{plane: r.plane, identity: r.identity, replica: replica}
	isSafe, err := r.drain(ctx, drains)
	drains.close()
	close(r.stop)
	<-r.stopped
	// Only a safe drain shows that a replica can tell the others, so all replicas are told otherwise.
	err = errors.Join(err, r.deregister(context.WithoutCancel(ctx), drains.replica, !isSafe))
	r.mu.Lock()
	defer r.mu.Unlock()
	r.status = Closed
	return err
}

func (r *Registration) position() (*api.LeaseKey, int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.lease, r.replica
}

func (r *Registration) drain(ctx context.Context, drains *connection) (isSafe bool, err error) {
	_, hasDeadline := ctx.Deadline()
	limit, defaultEnd, isCached := listTimeout, time.Now().Add(drainTimeout), false
	if hasGracePeriod() {
		limit = drainTimeout
	}
	ctx, cancel := withDefaultTimeout(ctx, limit)
	defer cancel()
	refusals, problem, step := 0, "the context had ended", 100*time.Millisecond
	unreachable, reachedAt := 0, time.Now()
	for ctx.Err() == nil && refusals < r.plane.attempts() && (hasDeadline || isCached || time.Now().Before(defaultEnd)) {
		lease, _ := r.position()
		var report api.DrainResponse
		request := &api.DrainRequest{Lease: lease, Deadline: durationpb.New(step)}
		if failure := drains.call(ctx, "Drain", request, &report, callTimeout); failure != nil {
			// A partitioned replica may not know this process, so one refusal is not final.
			if failure.isRefusal() || failure.Reason == "INSTANCE_NOT_FOUND" {
				refusals++
			}
			if sleep(ctx, 100*time.Millisecond) {
				problem = failure.Message
			}
			unreachable++
			if failure.Reason != "UNAVAILABLE" {
				unreachable, reachedAt = 0, time.Now()
			}
			if unreachable >= r.plane.attempts() && time.Since(reachedAt) >= outageTimeout && isStoppedByDocker() {
				break
			}
			continue
		}
		unreachable, reachedAt = 0, time.Now()
		reasons, details := map[api.PendingReason]bool{}, []string{}
		for _, pending := range report.Pending {
			reasons[pending.Reason] = true
			details = append(details, pending.AgentId+": "+pending.Detail)
		}
		delete(reasons, api.PendingReason_PENDING_REASON_NOT_SETTLED)
		isSafe = report.Outcome == api.DrainOutcome_DRAIN_OUTCOME_SAFE
		// Waiting does not help the last instance of a service, unless requests are in flight.
		if isSafe || (len(reasons) == 1 && reasons[api.PendingReason_PENDING_REASON_LAST_ENDPOINT]) {
			return isSafe, nil
		}
		isCached = slices.ContainsFunc(report.Pending, func(one *api.PendingAgent) bool { return one.GetRemainingMs() > 0 })
		refusals, problem, step = 0, strings.Join(details, "; "), time.Second
		// This replica may be the partitioned one, and the others must learn of the drain.
		if reasons[api.PendingReason_PENDING_REASON_REPLICA_UNREACHABLE] {
			drains.moveOn()
		}
	}
	if status := r.Status(); status == Superseded || status == Evicted {
		return false, nil
	}
	return false, fmt.Errorf("the drain did not complete (%s)", problem)
}

// hasGracePeriod reports whether a grace period applies that the process cannot read, and that a longer drain could exceed.
func hasGracePeriod() bool {
	isMain := isInContainer() && (os.Getpid() == 1 || os.Getppid() == 1)
	return isMain || os.Getenv("KUBERNETES_SERVICE_HOST") != ""
}

// isStoppedByDocker reports whether neither systemd nor a kubelet supervises the container's process.
func isStoppedByDocker() bool {
	return isInContainer() && os.Getenv("INVOCATION_ID") == "" && os.Getenv("KUBERNETES_SERVICE_HOST") == ""
}

func isInContainer() bool {
	return slices.ContainsFunc([]string{"/.dockerenv", "/run/.containerenv"}, func(path string) bool {
		_, err := os.Stat(path)
		return err == nil
	})
}

func (r *Registration) deregister(ctx context.Context, first int, everywhere bool) error {
	lease, _ := r.position()
	isGone := false
	for i := range r.plane.attempts() {
		replica := &connection{plane: r.plane, identity: r.identity, replica: first + i}
		failure := replica.call(ctx, "Deregister", &api.DeregisterRequest{Lease: lease}, &api.DeregisterResponse{}, callTimeout/2)
		replica.close()
		isGone = isGone || failure == nil || failure.Reason == "INSTANCE_NOT_FOUND" || failure.Reason == "SUPERSEDED"
		if isGone && !everywhere {
			break
		}
	}
	if !isGone {
		return errors.New("no replica confirmed the deregistration, so the lease must expire")
	}
	return nil
}
