package client_test

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"praetor/api/client"
)

func TestAddressPathIsUsedAsPrefix(t *testing.T) {
	paths := make(chan string, 1)
	s := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { paths <- r.URL.Path }))
	defer s.Close()
	for suffix, want := range map[string]string{
		"": "", "/": "", "/v1/": "", "/team/consul": "/team/consul", "/team/consul/": "/team/consul",
	} {
		c, err := client.New(client.Config{Address: s.URL + suffix})
		if err != nil {
			t.Fatal(err)
		}
		_, _ = c.Status.Leader(t.Context()) // the response is empty
		if got := <-paths; got != want+"/v1/status/leader" {
			t.Errorf("address suffix %q: unexpected request path %s", suffix, got)
		}
	}
}
