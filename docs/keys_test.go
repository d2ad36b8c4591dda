package docs

import (
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"praetor/internal/agent/config/schema"
	"praetor/internal/dev/script"
)

// TestManualListsEveryConfigKey compares the tables of configuration keys with the
// code. The last cell of each row is written by hand, and -rewrite generates the
// others. -rewrite also adds a row for each new key, and the test fails until that row
// has a description.
func TestManualListsEveryConfigKey(t *testing.T) {
	var agent, definitions []schema.Key
	for _, k := range schema.Keys() {
		if strings.HasPrefix(k.Name, "service.") || strings.HasPrefix(k.Name, "check.") {
			definitions = append(definitions, k)
		} else {
			agent = append(agent, k)
		}
	}
	for file, keys := range map[string][]schema.Key{"manual/configuration.md": agent, "manual/services.md": definitions} {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		updated := updateKeyTables(string(text), keys)
		script.Golden(t, file, updated)
		for line := range strings.SplitSeq(updated, "\n") {
			if strings.HasPrefix(line, "| `") && strings.HasSuffix(line, "|  |") {
				t.Errorf("%s: the last cell must describe the key: %s", file, line)
			}
		}
	}
}

// updateKeyTables returns the page text with its key tables brought up to date. There
// are three kinds of table, distinguished by the first header cell:
//
//	| key | form | default | reload | what it does |
//	| variants | meaning |
//	| no effect | why |
func updateKeyTables(text string, keys []schema.Key) string {
	unlisted := map[string]schema.Key{}
	ignored := map[string][]string{} // keys that have no effect, grouped by reason
	for _, k := range keys {
		if k.IgnoredBecause == "" {
			unlisted[k.Name] = k
		} else {
			ignored[k.IgnoredBecause] = append(ignored[k.IgnoredBecause], "`"+k.Name+"`")
		}
	}
	var out, header []string
	insertAt := 0 // index in out just after the last key row
	for line := range strings.SplitSeq(text, "\n") {
		cells := splitRow(line)
		switch {
		case cells == nil:
			header = nil
		case header == nil:
			header = cells
		case strings.HasPrefix(line, "|--"):
			out = append(out, line)
			if header[0] == "no effect" {
				for _, reason := range slices.Sorted(maps.Keys(ignored)) {
					out = append(out, formatRow(strings.Join(ignored[reason], ", "), reason))
				}
			}
			continue
		case header[0] == "no effect":
			continue
		case header[0] == "variants": // several keys in each row, such as aliases
			var known []string
			for quoted := range strings.SplitSeq(cells[0], ", ") {
				name := strings.Trim(quoted, "`")
				if _, ok := unlisted[name]; ok {
					delete(unlisted, name)
					known = append(known, quoted)
				}
			}
			line = formatRow(strings.Join(known, ", "), cells[1])
		case header[0] == "key":
			name := strings.Trim(cells[0], "`")
			k, ok := unlisted[name]
			if !ok {
				continue // removed or duplicate key
			}
			delete(unlisted, name)
			out = append(out, keyRow(header, k, cells[len(cells)-1]))
			insertAt = len(out)
			continue
		}
		out = append(out, line)
	}
	var newRows []string
	for _, name := range slices.Sorted(maps.Keys(unlisted)) {
		newRows = append(newRows, keyRow([]string{"key", "form", "default", "reload", ""}, unlisted[name], ""))
	}
	return strings.Join(slices.Insert(out, insertAt, newRows...), "\n")
}

// keyRow formats the row for k in a table with the given header.
func keyRow(header []string, k schema.Key, description string) string {
	cells := make([]string, len(header))
	for i, column := range header {
		switch column {
		case "key":
			cells[i] = "`" + k.Name + "`"
		case "form":
			cells[i] = k.Form
		case "default":
			cells[i] = k.Default
		case "reload":
			if k.Reload {
				cells[i] = "yes"
			}
		default:
			cells[i] = description
		}
	}
	return formatRow(cells...)
}

func formatRow(cells ...string) string { return "| " + strings.Join(cells, " | ") + " |" }

// splitRow returns the cells of a table row, or nil if line is not a table row.
func splitRow(line string) []string {
	inner, ok := strings.CutPrefix(line, "|")
	if !ok {
		return nil
	}
	cells := strings.Split(strings.TrimSuffix(inner, "|"), "|")
	for i := range cells {
		cells[i] = strings.TrimSpace(cells[i])
	}
	return cells
}
