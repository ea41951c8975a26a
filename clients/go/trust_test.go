package mesh

import (
	"encoding/json"
	"os"
	"reflect"
	"testing"

	"google.golang.org/protobuf/encoding/protojson"

	api "weir.dev/mesh/weirv1"
)

func TestMergeTrustAgreesWithAgents(t *testing.T) {
	if os.Getenv("TRUST_CASES") == "" {
		t.Skip("test/e2e/clients/trust.full.test.ts supplies the cases")
	}
	check := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	var cases []struct {
		Saved, Sent json.RawMessage
		Merged      any
	}
	check(json.Unmarshal([]byte(os.Getenv("TRUST_CASES")), &cases))
	for _, one := range cases {
		former, sent := &savedIdentity{body: one.Saved}, &api.MeshTrust{}
		check(json.Unmarshal(one.Saved, former))
		check(protojson.Unmarshal(one.Sent, sent))
		text, err := json.Marshal(mergeTrust(former, sent))
		check(err)
		var merged any
		check(json.Unmarshal(text, &merged))
		if !reflect.DeepEqual(merged, one.Merged) {
			t.Errorf("merging %s into %s gave %s, want %v", one.Sent, one.Saved, text, one.Merged)
		}
	}
}
