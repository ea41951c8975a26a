package main

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/signal"
	"runtime/debug"
	"slices"
	"sync"
	"syscall"

	core "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpoint "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	discovery "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"github.com/envoyproxy/go-control-plane/pkg/cache/types"
	"github.com/envoyproxy/go-control-plane/pkg/cache/v3"
	"github.com/envoyproxy/go-control-plane/pkg/resource/v3"
	"github.com/envoyproxy/go-control-plane/pkg/server/v3"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

const (
	firstWeight = 100
	port        = 20_000
)

// endpointServer keeps the endpoints of all services in a LinearCache, which its authors recommend for EDS.
type endpointServer struct {
	mu          sync.Mutex
	assignments map[string]*endpoint.ClusterLoadAssignment
	cache       *cache.LinearCache
}

func serve(address string, services, endpoints int) error {
	served := &endpointServer{assignments: map[string]*endpoint.ClusterLoadAssignment{}}
	resources := map[string]types.Resource{}
	for service := range services {
		assignment := newAssignment(service, endpoints)
		served.assignments[assignment.ClusterName] = assignment
		resources[assignment.ClusterName] = assignment
	}
	served.cache = cache.NewLinearCache(resource.EndpointType, cache.WithInitialResources(resources))
	grpcServer := grpc.NewServer()
	ads := server.NewServer(context.Background(), served.cache, nil)
	discovery.RegisterAggregatedDiscoveryServiceServer(grpcServer, ads)
	grpcServer.RegisterService(&changes, served)
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	go collectOnSignal()
	return grpcServer.Serve(listener)
}

func newAssignment(service, endpoints int) *endpoint.ClusterLoadAssignment {
	group := &endpoint.LocalityLbEndpoints{
		Locality:            &core.Locality{Region: "eu", Zone: "a"},
		LoadBalancingWeight: wrapperspb.UInt32(1),
	}
	for i := range endpoints {
		ip := fmt.Sprintf("10.%d.%d.%d", service, i>>8, i&255)
		group.LbEndpoints = append(group.LbEndpoints, newEndpoint(ip, firstWeight))
	}
	return &endpoint.ClusterLoadAssignment{
		ClusterName: resourceName(service),
		Endpoints:   []*endpoint.LocalityLbEndpoints{group},
	}
}

func newEndpoint(ip string, weight uint32) *endpoint.LbEndpoint {
	socket := &core.SocketAddress{Address: ip, PortSpecifier: &core.SocketAddress_PortValue{PortValue: port}}
	return &endpoint.LbEndpoint{
		HostIdentifier: &endpoint.LbEndpoint_Endpoint{Endpoint: &endpoint.Endpoint{
			Address: &core.Address{Address: &core.Address_SocketAddress{SocketAddress: socket}},
		}},
		HealthStatus:        core.HealthStatus_HEALTHY,
		LoadBalancingWeight: wrapperspb.UInt32(weight),
	}
}

// change gives the first endpoint of a service the other one of two weights. The cache may still be encoding the
// old assignment, so that one stays as it is.
func (s *endpointServer) change(name string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	old, ok := s.assignments[name]
	if !ok {
		return fmt.Errorf("no service %q", name)
	}
	group := old.Endpoints[0]
	first := group.LbEndpoints[0]
	weight := 2*firstWeight + 1 - first.LoadBalancingWeight.Value
	endpoints := slices.Clone(group.LbEndpoints)
	endpoints[0] = newEndpoint(first.GetEndpoint().Address.GetSocketAddress().Address, weight)
	changed := &endpoint.ClusterLoadAssignment{
		ClusterName: name,
		Endpoints: []*endpoint.LocalityLbEndpoints{{
			Locality:            group.Locality,
			LoadBalancingWeight: group.LoadBalancingWeight,
			LbEndpoints:         endpoints,
		}},
	}
	s.assignments[name] = changed
	return s.cache.UpdateResource(name, changed)
}

// changes describes the unary call that stands for Weir's Register. Its request is a StringValue with the name.
var changes = grpc.ServiceDesc{
	ServiceName: "bench.Xds",
	HandlerType: (*any)(nil),
	Methods: []grpc.MethodDesc{{
		MethodName: "Change",
		Handler: func(served any, _ context.Context, decode func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
			request := &wrapperspb.StringValue{}
			if err := decode(request); err != nil {
				return nil, err
			}
			return &emptypb.Empty{}, served.(*endpointServer).change(request.Value)
		},
	}},
}

// collectOnSignal gives unused memory back on SIGUSR2, as gc-on-signal.ts does in Weir.
func collectOnSignal() {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGUSR2)
	for range signals {
		debug.FreeOSMemory()
	}
}
