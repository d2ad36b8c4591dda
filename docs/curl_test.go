package docs

import (
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"slices"
	"strings"
)

// maxBodyBytes limits how much of a response curl reads. Pages show only small
// responses.
const maxBodyBytes = 1 << 20

// A curlRequest holds the parsed arguments of a curl command.
type curlRequest struct {
	method, url, data    string
	hasData, showHeaders bool
	header               []string // "Name: value"
	output               string   // file to write the response body to, if any
}

// curl emulates the curl command. It supports -s, -i, -I, -X METHOD, -d DATA, -H
// HEADER, -o FILE, --data-binary @FILE and one URL. Headers are printed sorted by name.
func curl(ctx context.Context, args []string) (out string, err error) {
	r, err := parseCurl(args)
	if err != nil {
		return "", err
	}
	if name, ok := strings.CutPrefix(r.data, "@"); ok {
		b, err := os.ReadFile(name)
		if err != nil {
			return "", err
		}
		r.data = string(b)
	}
	req, err := http.NewRequestWithContext(ctx, r.method, r.url, strings.NewReader(r.data))
	if err != nil {
		return "", err
	}
	if r.hasData {
		req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	}
	for _, h := range r.header {
		name, value, _ := strings.Cut(h, ":")
		req.Header.Set(name, strings.TrimSpace(value))
	}
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true, DisableCompression: true}}
	resp, err := client.Do(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxBodyBytes))
	if err != nil {
		return "", err
	}
	if r.output != "" {
		return "", os.WriteFile(r.output, body, 0o644)
	}
	if r.showHeaders {
		out = fmt.Sprintf("%s %s\n", resp.Proto, resp.Status)
		for _, k := range slices.Sorted(maps.Keys(resp.Header)) {
			if k != "Connection" {
				out += k + ": " + strings.Join(resp.Header[k], ", ") + "\n"
			}
		}
		out += "\n"
	}
	return out + string(body), nil
}

func parseCurl(args []string) (curlRequest, error) {
	r := curlRequest{method: http.MethodGet}
	method := ""
	for i := 0; i < len(args); i++ {
		a, value := args[i], ""
		if slices.Contains([]string{"-X", "-d", "-H", "-o", "--data-binary"}, a) {
			if i++; i == len(args) {
				return r, fmt.Errorf("curl: %s needs a value", a)
			}
			value = args[i]
		}
		switch {
		case a == "-s":
		case a == "-i":
			r.showHeaders = true
		case a == "-I":
			r.showHeaders, r.method = true, http.MethodHead
		case a == "-X":
			method = value
		case a == "-H":
			r.header = append(r.header, value)
		case a == "-o":
			r.output = value
		case a == "-d", a == "--data-binary":
			r.data, r.hasData, r.method = value, true, http.MethodPost
		case strings.HasPrefix(a, "-"):
			return r, fmt.Errorf("curl: unsupported flag %s; the emulation supports -s, -i, -I, -X, -H, -d, -o and --data-binary", a)
		case r.url != "":
			return r, fmt.Errorf("curl: more than one URL")
		default:
			r.url = a
		}
	}
	if r.url == "" {
		return r, fmt.Errorf("curl: no URL")
	}
	if !strings.Contains(r.url, "://") {
		r.url = "http://" + r.url
	}
	if method != "" {
		r.method = method
	}
	return r, nil
}
