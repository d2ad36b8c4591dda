package docs

import (
	"os"
	"strings"
	"testing"

	"praetor/api"
	"praetor/internal/dev/script"
)

// TestTheManualHasTheRightsOfEveryRoute makes the table at the end of a page from the router.
func TestTheManualHasTheRightsOfEveryRoute(t *testing.T) {
	const file, head = "manual/access.md", "| needs | requests, below `/v1/` |\n|---|---|\n"
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	a, requests := api.New(api.Config{}), map[string][]string{}
	var needs []string
	for _, r := range a.Routes() {
		for _, m := range r.Methods {
			need := a.Needs(r.Path, m.Name)
			if requests[need] == nil {
				needs = append(needs, need)
			}
			requests[need] = append(requests[need], "`"+m.Name+" "+strings.TrimPrefix(r.Path, "/v1/")+"`")
		}
	}
	page, _, _ := strings.Cut(string(text), head)
	page += head
	for _, need := range needs {
		page += row(need, strings.Join(requests[need], ", ")) + "\n"
	}
	script.Golden(t, file, page)
}
