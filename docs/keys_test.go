package docs

import (
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"praetor/internal/agent/config"
	"praetor/internal/dev/script"
)

// TestManualListsEveryConfigKey compares the tables of configuration keys with the
// code. A person writes the last cell of a row, and -rewrite the others. It also
// adds a row for each new key, which fails until somebody has written what the
// key does.
func TestManualListsEveryConfigKey(t *testing.T) {
	var agent, definitions []config.Key
	for _, k := range config.Keys() {
		if strings.HasPrefix(k.Name, "service.") || strings.HasPrefix(k.Name, "check.") {
			definitions = append(definitions, k)
		} else {
			agent = append(agent, k)
		}
	}
	for file, keys := range map[string][]config.Key{"manual/configuration.md": agent, "manual/services.md": definitions} {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		updated := updateKeyTables(string(text), keys)
		script.Golden(t, file, updated)
		for line := range strings.SplitSeq(updated, "\n") {
			if strings.HasPrefix(line, "| `") && strings.HasSuffix(line, "|  |") {
				t.Errorf("%s: the last cell must tell what the key does: %s", file, line)
			}
		}
	}
}

// updateKeyTables returns a page with its tables of keys as they must be. There are two
// kinds, told apart by the first cell of the head:
//
//	| key | form | default | reload | what it does |
//	| no effect | why |
func updateKeyTables(text string, keys []config.Key) string {
	unlisted := map[string]config.Key{}
	ignored := map[string][]string{} // the keys without effect, by reason
	for _, k := range keys {
		if k.IgnoredBecause == "" {
			unlisted[k.Name] = k
		} else {
			ignored[k.IgnoredBecause] = append(ignored[k.IgnoredBecause], "`"+k.Name+"`")
		}
	}
	var out, header []string
	insertAt := 0 // the place after the last row of a key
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
		case header[0] == "key":
			name := strings.Trim(cells[0], "`")
			k, ok := unlisted[name]
			if !ok {
				continue // the key is gone, or stands here a second time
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

// keyRow returns the row of a key in a table with that head.
func keyRow(header []string, k config.Key, description string) string {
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

// splitRow returns the cells of a row, or nil if the line is of no table.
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
