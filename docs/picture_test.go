package docs

import (
	"encoding/xml"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

const (
	widestPicture = 900 // pixels; a page shrinks a wider one, and its words
	smallestLabel = 12  // pixels
)

var (
	fontSize = regexp.MustCompile(`\bfont(?:-size)?\s*[:=]\s*"?([^;}"]*)`)
	pixels   = regexp.MustCompile(`([\d.]+)px`)
	scaling  = regexp.MustCompile(`\b(scale|matrix)\(`)
)

// legible returns why the labels of an SVG picture would be too small on a page.
func legible(svg []byte) error {
	var picture struct {
		Width   int    `xml:"width,attr"`
		Height  int    `xml:"height,attr"`
		ViewBox string `xml:"viewBox,attr"`
	}
	if err := xml.Unmarshal(svg, &picture); err != nil {
		return err
	}
	if picture.Width > widestPicture {
		return fmt.Errorf("it is %d pixels wide, at most %d fit a page: draw a shorter time, or less", picture.Width, widestPicture)
	}
	if picture.ViewBox != fmt.Sprintf("0 0 %d %d", picture.Width, picture.Height) || scaling.Match(svg) {
		return errors.New("it is scaled, so the size of its labels is unknown")
	}
	for _, font := range fontSize.FindAllSubmatch(svg, -1) {
		size := pixels.FindSubmatch(font[1])
		if size == nil {
			return fmt.Errorf("%q has no size in px", font[0])
		}
		if n, _ := strconv.ParseFloat(string(size[1]), 64); n < smallestLabel {
			return fmt.Errorf("it has labels of %s, and they need %dpx", size[0], smallestLabel)
		}
	}
	return nil
}

func TestPicturesAreLegible(t *testing.T) {
	for _, folder := range []string{"figures", "drawings"} {
		files, err := filepath.Glob(folder + "/*.svg")
		if err != nil || len(files) == 0 {
			t.Fatalf("no pictures in %s: %v", folder, err)
		}
		for _, file := range files {
			svg, err := os.ReadFile(file)
			if err == nil {
				err = legible(svg)
			}
			if err != nil {
				t.Errorf("%s: %v", file, err)
			}
		}
	}
}

func TestPicturesWithSmallLabelsAreFound(t *testing.T) {
	const good = `<svg viewBox="0 0 900 50" width="900" height="50"><style>svg{font:600 12px Arial}</style><text>a</text></svg>`
	if err := legible([]byte(good)); err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct{ old, new, want string }{
		{"900", "901", "901 pixels wide"},
		{"12px", "11.5px", "labels of 11.5px"},
		{"<text", `<text font-size="9px"`, "labels of 9px"},
		{"<text", `<text style="font-size: .8em"`, "no size in px"},
		{"0 0 900 50", "0 0 1800 100", "scaled"},
		{"<text", `<text transform="scale(.5)"`, "scaled"},
	} {
		if err := legible([]byte(strings.ReplaceAll(good, test.old, test.new))); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: got %v, want %q", test.new, err, test.want)
		}
	}
}

func TestPicturesAreInEveryChapter(t *testing.T) {
	picture := regexp.MustCompile(`(?m)^!\[.+\]\((figures|drawings)/`)
	for _, file := range pages(t) {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if chapter.MatchString(file) && !picture.Match(text) {
			t.Errorf("%s has no picture", file)
		}
	}
}
