package main

import (
	"bytes"

	endpoint "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	discovery "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"google.golang.org/protobuf/proto"
)

const memberType = "type.googleapis.com/envoy.config.endpoint.v3.LbEndpoint"

// memberPrefix is followed by NAMESPACE/SERVICE/PORT/GROUP/ID in Weir's names of single endpoints.
var memberPrefix = []byte("xdstp://weir/envoy.config.endpoint.v3.LbEndpoint/")

// serviceOf returns NAMESPACE/SERVICE for the name of an assignment or of a single endpoint.
func serviceOf(name []byte) []byte {
	member, ok := bytes.CutPrefix(name, memberPrefix)
	if !ok {
		return name
	}
	service := bytes.IndexByte(member, '/') + 1
	return member[:service+bytes.IndexByte(member[service:], '/')]
}

// countServices counts the services in a response, where the endpoints of one follow each other.
func countServices(names [][]byte) int {
	count := 0
	var last []byte
	for _, name := range names {
		if service := serviceOf(name); !bytes.Equal(service, last) {
			last = service
			count++
		}
	}
	return count
}

// collectionsIn returns the collections that the assignments in a delta response name instead of endpoints, as Envoy
// finds them (LEDS). Responses of other types have none.
func collectionsIn(message []byte) ([]string, error) {
	var response discovery.DeltaDiscoveryResponse
	if err := proto.Unmarshal(message, &response); err != nil || response.TypeUrl == memberType {
		return nil, err
	}
	var names []string
	for _, resource := range response.Resources {
		var assignment endpoint.ClusterLoadAssignment
		if err := resource.Resource.UnmarshalTo(&assignment); err != nil {
			return nil, err
		}
		for _, group := range assignment.Endpoints {
			if collection := group.GetLedsClusterLocalityConfig(); collection != nil {
				names = append(names, collection.LedsCollectionName)
			}
		}
	}
	return names, nil
}

func subscribeToCollections(names []string) ([]byte, error) {
	return proto.Marshal(&discovery.DeltaDiscoveryRequest{TypeUrl: memberType, ResourceNamesSubscribe: names})
}
