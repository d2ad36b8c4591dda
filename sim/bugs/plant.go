package bugs

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// Plant applies the bug's edits and returns the changed files, keyed by their path in
// the module. It calls read to get the original files. It returns an error if an edit's
// old lines do not occur exactly once in the file.
func (b Bug) Plant(read func(file string) ([]byte, error)) (map[string]string, error) {
	planted := map[string]string{}
	for _, e := range b.Edits {
		text, ok := planted[e.File]
		if !ok {
			src, err := read(e.File)
			if err != nil {
				return nil, fmt.Errorf("bugs: plant %s: %w", b.Name, err)
			}
			text = string(src)
		}
		if n := occurrences(text, e.Old); n != 1 {
			return nil, fmt.Errorf("bugs: plant %s: the old lines occur %d times in %s, want once:\n%s",
				b.Name, n, e.File, e.Old)
		}
		planted[e.File] = strings.TrimPrefix(strings.Replace("\n"+text, "\n"+e.Old, "\n"+e.New, 1), "\n")
	}
	return planted, nil
}

// occurrences returns the number of times that lines occurs in text at the start of a
// line.
func occurrences(text, lines string) (n int) {
	for rest := "\n" + text; ; n++ {
		i := strings.Index(rest, "\n"+lines)
		if i < 0 {
			return n
		}
		rest = rest[i+1:]
	}
}

// writeOverlay writes the planted files and an overlay file for "go build -overlay" to a
// new directory in dir. It returns the overlay file's path.
func writeOverlay(dir, root string, planted map[string]string) (string, error) {
	dir, err := os.MkdirTemp(dir, "overlay")
	if err != nil {
		return "", fmt.Errorf("bugs: write the overlay: %w", err)
	}
	overlay := struct{ Replace map[string]string }{map[string]string{}}
	for file, text := range planted {
		to := filepath.Join(dir, strings.ReplaceAll(file, "/", "_"))
		if err := os.WriteFile(to, []byte(text), 0o600); err != nil {
			return "", fmt.Errorf("bugs: write %s: %w", file, err)
		}
		overlay.Replace[filepath.Join(root, filepath.FromSlash(file))] = to
	}
	b, err := json.Marshal(overlay)
	if err != nil {
		return "", err
	}
	name := filepath.Join(dir, "overlay.json")
	if err := os.WriteFile(name, b, 0o600); err != nil {
		return "", fmt.Errorf("bugs: write the overlay: %w", err)
	}
	return name, nil
}
