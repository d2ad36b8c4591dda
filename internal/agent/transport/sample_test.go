package transport

import (
	"context"
	"math/rand/v2"
	"net/http/httptest"
	"testing"

	"github.com/google/go-cmp/cmp"

	"praetor/catalog"
	"praetor/internal/lib/entropy"
)

// samplingCluster records the arguments of Sample and returns one of its two instances.
type samplingCluster struct {
	Cluster
	filter catalog.Filter
	limit  int
}

func (c *samplingCluster) Service(context.Context, string, string) ([]catalog.Instance, error) {
	return testInstances(), nil
}

func (c *samplingCluster) Sample(_ context.Context, _ *rand.Rand, _, _ string, f catalog.Filter, limit int) (catalog.Sample, error) {
	c.filter, c.limit = f, limit
	return catalog.Sample{Instances: testInstances()[:1], Partial: true}, nil
}

func TestServerSamplesOnlyOnRequest(t *testing.T) {
	c := new(samplingCluster)
	get := func(query string) []byte {
		w := httptest.NewRecorder()
		serviceHandler(c, "dc1", entropy.Source{})(w, httptest.NewRequest("GET", pathService+"web?"+query, nil))
		return w.Body.Bytes()
	}
	f := catalog.Filter{Health: catalog.AllPassing, Tags: []string{"a&b=c"}, IPv6: true}
	if s, err := decodeSample(get(encodeSampleParams(f, 1))); err != nil || !s.Partial || len(s.Instances) != 1 || c.limit != 1 || !cmp.Equal(c.filter, f) {
		t.Errorf("got %+v, %v for filter %+v and limit %d; want a partial sample for %+v and 1", s, err, c.filter, c.limit, f)
	}
	// This is what an older agent requests, and what an older server always returns.
	whole := get("")
	if all, err := decodeInstances(whole); err != nil || len(all) != 2 {
		t.Errorf("decodeInstances returned %d instances and error %v, want 2", len(all), err)
	}
	if s, err := decodeSample(whole); err != nil || s.Partial || len(s.Instances) != 2 {
		t.Errorf("decodeSample returned %+v, %v, want the whole service", s, err)
	}
}
