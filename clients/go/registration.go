// Package mesh registers a service with Weir, keeps its lease, and drains it before it stops.
package mesh

import (
	"cmp"
	"context"
	cryptorand "crypto/rand"
	"crypto/sha256"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	api "weir.dev/mesh/weirv1"
)

const (
	// Leaves time to try three replicas within the lease of 15 s.
	callTimeout      = 3 * time.Second
	nextReplicaDelay = 50 * time.Millisecond
	supersededRetry  = 5 * time.Second
	registerTimeout  = 30 * time.Second
)

// Status is the state of a Registration.
type Status string

const (
	// Registered means that the last renewal succeeded.
	Registered Status = "registered"
	// Away means that no replica responds. The client keeps trying.
	Away Status = "away"
	// Superseded means that another process has the instance id. The instance returns when that process has left.
	Superseded Status = "superseded"
	// Evicted means that an operator removed the instance. This status is final.
	Evicted Status = "evicted"
	// Closed means that Close has returned.
	Closed Status = "closed"
)

// Instance describes what to register. Only Service and Port are required.
type Instance struct {
	Service string
	Port    int
	// Address is an IP address or a host name. The default is the network interface that reaches the control plane.
	Address string
	// ID defaults to ADDRESS:PORT.
	ID string
	// Namespace defaults to WEIR_NAMESPACE, and then to the namespace of the identity.
	Namespace string
	// Protocol is "http1" (the default), "http2", "grpc" or "tcp".
	Protocol string
	// Weight defaults to 100.
	Weight   *uint32
	Priority uint32
	Metadata map[string]string
	// Unhealthy keeps requests away until SetHealthy(true).
	Unhealthy bool
	// ControlPlane defaults to ControlPlaneFromEnvironment().
	ControlPlane *ControlPlane
	// Logger defaults to slog.Default().
	Logger *slog.Logger
}

// Registration is a registered instance. Its methods are safe for concurrent use.
type Registration struct {
	plane    *ControlPlane
	identity *identity
	log      *slog.Logger
	wake     chan struct{}
	stop     chan struct{}
	stopped  chan struct{}
	closing  sync.Mutex

	// Only the goroutine that renews the lease uses these fields.
	connection   connection
	instance     *api.Instance
	grant        *api.RegisterResponse
	mustRegister bool
	failures     int
	firstSentAt  time.Time

	mu       sync.Mutex
	status   Status
	warnings []string
	health   api.Health
	lease    *api.LeaseKey
	replica  int
}

// Register registers an instance, and renews its lease and its certificate in the background until Close. The context
// limits only this call, which retries temporary failures. Without a deadline, the call gives up after 30 s.
func Register(ctx context.Context, instance Instance) (*Registration, error) {
	ctx, cancel := withDefaultTimeout(ctx, registerTimeout)
	defer cancel()
	plane := *cmp.Or(instance.ControlPlane, ControlPlaneFromEnvironment())
	if err := plane.validate(); err != nil {
		return nil, &Error{"INVALID_ARGUMENT", err.Error()}
	}
	log := cmp.Or(instance.Logger, slog.Default())
	identity, err := openIdentity(&plane, log.With("identity", plane.Identity))
	if err != nil {
		return nil, &Error{"INVALID_ARGUMENT", "cannot read the credentials: " + err.Error()}
	}
	message, err := instance.message(ctx, &plane)
	if err != nil {
		return nil, err
	}
	if message.Namespace == "" && identity != nil {
		message.Namespace = identity.current.Load().namespace()
	}
	r := &Registration{
		plane:        &plane,
		identity:     identity,
		log:          log.With("service", cmp.Or(message.Namespace, "default")+"/"+message.Service, "instance", message.Id),
		wake:         make(chan struct{}, 1),
		stop:         make(chan struct{}),
		stopped:      make(chan struct{}),
		connection:   connection{plane: &plane, identity: identity, replica: rand.IntN(len(plane.Addresses))},
		instance:     message,
		mustRegister: true,
		firstSentAt:  time.Now(),
		health:       healthOf(!instance.Unhealthy),
		lease:        leaseOf(message),
	}
	for {
		wait, failure := r.start(ctx)
		if failure == nil {
			go r.keep(wait)
			return r, nil
		}
		if failure.isRefusal() || !sleep(ctx, r.retryDelay()) {
			r.connection.close()
			// A replica may have accepted an attempt whose response never arrived.
			if !failure.isRefusal() {
				_ = r.deregister(context.WithoutCancel(ctx), r.connection.replica, true)
			}
			return nil, failure
		}
	}
}

// start makes one attempt at the first registration. The stored certificate may have expired or missed a CA rotation.
func (r *Registration) start(ctx context.Context) (time.Duration, *Error) {
	wait, failure := r.refresh(ctx)
	if failure == nil || r.identity == nil || !r.identity.isUnusable(r.connection.presented) {
		return wait, failure
	}
	if failure := r.identity.renewIfDue(ctx); failure != nil {
		return 0, failure
	}
	return r.refresh(ctx)
}

// SetHealthy reports the instance's health in the background. Agents send no requests to an unhealthy instance.
func (r *Registration) SetHealthy(healthy bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.health == healthOf(healthy) {
		return
	}
	r.health = healthOf(healthy)
	select {
	case r.wake <- struct{}{}:
	default:
	}
}

// Status returns the state of the registration.
func (r *Registration) Status() Status {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.status
}

// Warnings returns the reasons why callers cannot reach the instance. They are also logged.
func (r *Registration) Warnings() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.warnings)
}

func (r *Registration) keep(wait time.Duration) {
	defer close(r.stopped)
	defer r.connection.close()
	if r.identity != nil {
		var renewing sync.WaitGroup
		ctx, cancel := context.WithCancel(context.Background())
		renewing.Go(func() { r.identity.keepFresh(ctx) })
		defer renewing.Wait()
		defer cancel()
	}
	for r.Status() != Evicted {
		select {
		case <-r.stop:
			return
		case <-r.wake:
		case <-time.After(wait):
		}
		var failure *Error
		// Close must not cancel a call, because a replica may accept it under a new registration id.
		if wait, failure = r.refresh(context.Background()); failure != nil {
			wait = r.failed(failure)
		} else {
			r.failures = 0
		}
	}
}

// refresh renews the lease, or registers again. It returns the time until the next refresh.
func (r *Registration) refresh(ctx context.Context) (time.Duration, *Error) {
	r.mu.Lock()
	health, lease := r.health, r.lease
	r.mu.Unlock()
	mustRegister := r.mustRegister || health != r.instance.Health
	// A failure leads to another replica, which may not have received the latest registration.
	r.mustRegister = true
	if !mustRegister {
		var renewed api.RenewResponse
		request := &api.RenewRequest{Leases: []*api.LeaseKey{lease}}
		switch failure := r.connection.call(ctx, "Renew", request, &renewed, callTimeout); {
		case failure != nil:
			return 0, failure
		case slices.Contains(renewed.Results, api.LeaseResult_LEASE_RESULT_EVICTED):
			return 0, &Error{"EVICTED", "an operator evicted the instance"}
		case renewed.Partitioned:
			r.connection.moveOn()
		case slices.Contains(renewed.Results, api.LeaseResult_LEASE_RESULT_RENEWED):
			r.mustRegister = false
			return r.grant.RenewInterval.AsDuration(), nil
		}
	}
	r.instance.Health = health
	return r.register(ctx)
}

func (r *Registration) register(ctx context.Context) (time.Duration, *Error) {
	r.instance.Generation++
	request := &api.RegisterRequest{Instance: r.instance, LeaseToken: r.grant.GetLeaseToken()}
	if r.grant == nil {
		request.UnansweredMs = proto.Uint32(uint32(time.Since(r.firstSentAt).Milliseconds()))
	}
	grant := &api.RegisterResponse{}
	if failure := r.connection.call(ctx, "Register", request, grant, callTimeout); failure != nil {
		return 0, failure
	}
	// A process that returns after a takeover receives a new registration id.
	r.grant, r.instance.RegistrationId, r.mustRegister = grant, grant.RegistrationId, grant.Partitioned
	wait := grant.RenewInterval.AsDuration()
	if grant.Partitioned {
		r.connection.moveOn()
		if !r.isNewRound() {
			wait = nextReplicaDelay
		}
	}
	if status := r.Status(); status == Away || status == Superseded {
		r.log.Info("the instance is registered again")
	}
	var warnings []string
	for _, warning := range grant.Warnings {
		if !slices.Contains(r.Warnings(), warning.Message) {
			r.log.Warn(warning.Message)
		}
		warnings = append(warnings, warning.Message)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.status, r.warnings, r.replica = Registered, warnings, r.connection.replica
	r.lease = leaseOf(r.instance)
	return wait, nil
}

func (r *Registration) failed(failure *Error) time.Duration {
	status, advice, wait := Away, "cannot renew the registration, and will try again", r.retryDelay()
	if r.failures++; r.failures < r.plane.attempts() {
		status = r.Status()
	}
	switch failure.Reason {
	case "EVICTED":
		status, advice = Evicted, "the instance was removed, and returns only after a restart"
	case "SUPERSEDED":
		status, advice = Superseded, "another process has this id, and gets the requests until it leaves"
		wait = supersededRetry
	}
	if status != r.Status() {
		r.log.Warn(advice, "error", failure)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.status, r.replica = status, r.connection.replica
	return wait
}

func (r *Registration) retryDelay() time.Duration {
	if r.isNewRound() {
		return jittered(time.Second)
	}
	return nextReplicaDelay
}

func (r *Registration) isNewRound() bool {
	return r.connection.replica%r.plane.attempts() == 0
}

func (i Instance) message(ctx context.Context, plane *ControlPlane) (*api.Instance, error) {
	protocol := api.Protocol_value["PROTOCOL_"+strings.ToUpper(cmp.Or(i.Protocol, "http1"))]
	if protocol == 0 {
		return nil, &Error{"INVALID_ARGUMENT", fmt.Sprintf("the protocol must be http1, http2, grpc or tcp, not %q", i.Protocol)}
	}
	if i.Port < 1 || i.Port > 65535 {
		return nil, &Error{"INVALID_ARGUMENT", fmt.Sprintf("the port must be from 1 to 65535, not %d", i.Port)}
	}
	registrationID := cryptorand.Text()
	if i.Address == "" {
		var err error
		if i.Address, err = plane.awaitOwnAddress(ctx); err != nil {
			return nil, err
		}
	}
	if i.Address == "localhost" || net.ParseIP(i.Address).IsLoopback() {
		registrationID += machineTag()
	}
	address := &api.Address{Target: &api.Address_Ip{Ip: i.Address}}
	if net.ParseIP(i.Address) == nil {
		address.Target = &api.Address_Hostname{Hostname: i.Address}
	}
	id := fmt.Sprintf("%s:%d", i.Address, i.Port)
	if strings.HasPrefix(id, ":") {
		id = "0" + id // An id cannot start with the colon of "::1".
	}
	return &api.Instance{
		Namespace:      cmp.Or(i.Namespace, os.Getenv("WEIR_NAMESPACE")),
		Service:        i.Service,
		Id:             cmp.Or(i.ID, id),
		Address:        address,
		Ports:          []*api.Port{{Port: uint32(i.Port), Protocol: api.Protocol(protocol)}},
		Weight:         i.Weight,
		Priority:       i.Priority,
		Metadata:       maps.Clone(i.Metadata),
		RegistrationId: registrationID,
	}, nil
}

// machineTag returns the end of a registration id that keeps a loopback address from the callers on other machines.
// src/shared/core/machine-tag.ts and src/shared/network/local-network.ts define it. It is empty except on Linux.
func machineTag() string {
	boot, bootErr := os.ReadFile("/proc/sys/kernel/random/boot_id")
	network, networkErr := os.Readlink("/proc/self/ns/net")
	if bootErr != nil || networkErr != nil {
		return ""
	}
	sum := sha256.Sum256(append(boot, network...))
	return fmt.Sprintf("@machine-%x", sum[:6])
}

func (e *Error) isRefusal() bool {
	return slices.Contains([]string{"INVALID_ARGUMENT", "PERMISSION_DENIED", "UNAUTHENTICATED", "SUPERSEDED", "EVICTED"}, e.Reason)
}

func leaseOf(i *api.Instance) *api.LeaseKey {
	return &api.LeaseKey{Namespace: i.Namespace, Service: i.Service, InstanceId: i.Id, RegistrationId: i.RegistrationId}
}

func healthOf(healthy bool) api.Health {
	if healthy {
		return api.Health_HEALTH_HEALTHY
	}
	return api.Health_HEALTH_UNHEALTHY
}

func withDefaultTimeout(ctx context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	if _, hasDeadline := ctx.Deadline(); hasDeadline {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, timeout)
}

func jittered(mean time.Duration) time.Duration {
	return mean/2 + rand.N(mean)
}

// sleep returns false if the context ends first.
func sleep(ctx context.Context, duration time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(duration):
		return true
	}
}
