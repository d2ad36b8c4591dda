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
	maxImageWidth = 900 // pixels; wider images are scaled down, along with their text
	minFontSize   = 12  // pixels
)

var (
	fontSize = regexp.MustCompile(`\bfont(?:-size)?\s*[:=]\s*"?([^;}"]*)`)
	pixels   = regexp.MustCompile(`([\d.]+)px`)
	scaling  = regexp.MustCompile(`\b(scale|matrix)\(`)
)

// checkLegible returns an error if the labels of an SVG image might be too small to
// read on a page.
func checkLegible(svg []byte) error {
	var picture struct {
		Width   int    `xml:"width,attr"`
		Height  int    `xml:"height,attr"`
		ViewBox string `xml:"viewBox,attr"`
	}
	if err := xml.Unmarshal(svg, &picture); err != nil {
		return err
	}
	if picture.Width > maxImageWidth {
		return fmt.Errorf("image is %d pixels wide, but the limit is %d; draw a shorter interval or less detail",
			picture.Width, maxImageWidth)
	}
	if picture.ViewBox != fmt.Sprintf("0 0 %d %d", picture.Width, picture.Height) || scaling.Match(svg) {
		return errors.New("image is scaled, so the size of its labels is unknown")
	}
	for _, font := range fontSize.FindAllSubmatch(svg, -1) {
		size := pixels.FindSubmatch(font[1])
		if size == nil {
			return fmt.Errorf("%q has no size in px", font[0])
		}
		if n, _ := strconv.ParseFloat(string(size[1]), 64); n < minFontSize {
			return fmt.Errorf("image has labels of %s, want at least %dpx", size[0], minFontSize)
		}
	}
	return nil
}

func TestPicturesAreLegible(t *testing.T) {
	for _, dir := range []string{"figures", "drawings"} {
		files, err := filepath.Glob(dir + "/*.svg")
		if err != nil || len(files) == 0 {
			t.Fatalf("no pictures in %s: %v", dir, err)
		}
		for _, file := range files {
			svg, err := os.ReadFile(file)
			if err == nil {
				err = checkLegible(svg)
			}
			if err != nil {
				t.Errorf("%s: %v", file, err)
			}
		}
	}
}

func TestIllegiblePicturesAreRejected(t *testing.T) {
	const good = `<svg viewBox="0 0 900 50" width="900" height="50"><style>svg{font:600 12px Arial}</style><text>a</text></svg>`
	if err := checkLegible([]byte(good)); err != nil {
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
		if err := checkLegible([]byte(strings.ReplaceAll(good, test.old, test.new))); err == nil ||
			!strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: got %v, want %q", test.new, err, test.want)
		}
	}
}

func TestEveryChapterHasPicture(t *testing.T) {
	picture := regexp.MustCompile(`(?m)^!\[.+\]\((figures|drawings)/`)
	for _, file := range listPages(t) {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if chapterFile.MatchString(file) && !picture.Match(text) {
			t.Errorf("%s has no picture", file)
		}
	}
}
