package docs

import "regexp"

// uuidMap are the UUIDs that a page shows and those of the run of its
// commands that they stand for: the ID that a page creates a session with is
// another one in each run, and later commands name it.
//
//	page                                  the run
//	$ curl -X PUT .../session/create
//	{"ID":"aaaa..."}                      {"ID":"7f31..."}
//	$ curl -X PUT .../session/renew/aaaa  PUT /v1/session/renew/7f31...
type uuidMap struct{ pageToRun, runToPage map[string]string }

var uuidPattern = regexp.MustCompile(`[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}`)

// toActual replaces the UUIDs of the page by those of the run, here the other way
// around. One that was never printed stays.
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

// learn pairs the UUIDs of an output on the page with those of the run, line by
// line. Where the page leaves lines out, it learns nothing.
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
