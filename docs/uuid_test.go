package docs

import "regexp"

// A uuidMap translates between the UUIDs shown on a page and the UUIDs generated when
// its commands run. For example, a new session has a different ID in every run, and
// later commands refer to that ID.
//
//	page                                  actual run
//	$ curl -X PUT .../session/create
//	{"ID":"aaaa..."}                      {"ID":"7f31..."}
//	$ curl -X PUT .../session/renew/aaaa  PUT /v1/session/renew/7f31...
type uuidMap struct{ pageToRun, runToPage map[string]string }

var uuidPattern = regexp.MustCompile(`[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}`)

// toActual replaces the page's UUIDs with those of the current run, and toDocumented
// does the reverse. Unknown UUIDs are left unchanged.
func (ids *uuidMap) toActual(text string) string     { return replaceUUIDs(text, ids.pageToRun) }
func (ids *uuidMap) toDocumented(text string) string { return replaceUUIDs(text, ids.runToPage) }

func replaceUUIDs(text string, mapping map[string]string) string {
	return uuidPattern.ReplaceAllStringFunc(text, func(id string) string {
		if other, ok := mapping[id]; ok {
			return other
		}
		return id
	})
}

// learn pairs the UUIDs in the documented output with those in the actual output, line
// by line. It does nothing if the numbers of lines differ, as when the page omits some.
func (ids *uuidMap) learn(page, run []string) {
	if ids.pageToRun == nil {
		ids.pageToRun, ids.runToPage = map[string]string{}, map[string]string{}
	}
	if len(page) != len(run) {
		return
	}
	for i := range page {
		pageIDs, runIDs := uuidPattern.FindAllString(page[i], -1), uuidPattern.FindAllString(run[i], -1)
		if len(pageIDs) != len(runIDs) {
			continue
		}
		for j := range pageIDs {
			if ids.pageToRun[pageIDs[j]] == "" && ids.runToPage[runIDs[j]] == "" {
				ids.pageToRun[pageIDs[j]], ids.runToPage[runIDs[j]] = runIDs[j], pageIDs[j]
			}
		}
	}
}
