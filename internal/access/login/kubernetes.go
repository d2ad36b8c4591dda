package login

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"praetor/internal/lib/network"
)

// kubernetes is the Method that asks a Kubernetes API server to identify a token.
type kubernetes struct {
	Host, CACert      string
	ServiceAccountJWT string // for an account that may create TokenReviews and get ServiceAccounts

	client *http.Client
}

func (k *kubernetes) prepare(n network.Network) (err error) {
	if k.Host == "" || strings.TrimSpace(k.ServiceAccountJWT) == "" {
		return errors.New("Config.Host and Config.ServiceAccountJWT are required")
	}
	if !strings.Contains(k.Host, "://") {
		k.Host = "https://" + k.Host
	}
	k.client, err = newClient(n, k.CACert)
	return err
}

func (k *kubernetes) validate() error { return checkURL("Host", k.Host) }

func (k *kubernetes) Example() Claims { return serviceAccount("x", "x", "x") }

func serviceAccount(namespace, name, uid string) Claims {
	return Claims{
		Values: map[string]string{
			"serviceaccount.namespace": namespace, "serviceaccount.name": name, "serviceaccount.uid": uid,
		},
	}
}

func (k *kubernetes) Verify(ctx context.Context, bearer string, _ time.Time) (Claims, error) {
	if bearer == "" {
		return Claims{}, invalidToken("it is empty")
	}
	body, _ := json.Marshal(map[string]any{
		"apiVersion": "authentication.k8s.io/v1", "kind": "TokenReview", "spec": map[string]string{"token": bearer},
	})
	var review struct {
		Status struct {
			Authenticated bool
			Error         string
			User          struct{ Username, UID string }
		}
	}
	if err := k.call(ctx, http.MethodPost, "/apis/authentication.k8s.io/v1/tokenreviews", body, &review); err != nil {
		return Claims{}, fmt.Errorf("ask Kubernetes to review the token: %w", err)
	}
	account, isAccount := strings.CutPrefix(review.Status.User.Username, "system:serviceaccount:")
	namespace, name, _ := strings.Cut(account, ":")
	if !review.Status.Authenticated || review.Status.Error != "" || !isAccount || namespace == "" ||
		name == "" || strings.Contains(name, ":") {
		return Claims{}, invalidToken("Kubernetes does not recognize it as a service account token")
	}
	name, err := k.serviceName(ctx, namespace, name)
	if err != nil {
		return Claims{}, fmt.Errorf("get the service account from Kubernetes: %w", err)
	}
	return serviceAccount(namespace, name, review.Status.User.UID), nil
}

// nameAnnotation overrides the name of a service account, as in Consul.
const nameAnnotation = "consul.hashicorp.com/service-name"

// serviceName returns the name under which a service account logs in. Annotations are
// ignored if the reviewing account is not permitted to read service accounts.
func (k *kubernetes) serviceName(ctx context.Context, namespace, name string) (string, error) {
	var account struct {
		Metadata struct{ Annotations map[string]string }
	}
	err := k.call(ctx, http.MethodGet,
		"/api/v1/namespaces/"+url.PathEscape(namespace)+"/serviceaccounts/"+url.PathEscape(name), nil, &account)
	if err != nil && !errors.Is(err, statusError(http.StatusForbidden)) {
		return "", err
	}
	if annotated, ok := account.Metadata.Annotations[nameAnnotation]; ok {
		return annotated, nil
	}
	return name, nil
}

func (k *kubernetes) call(ctx context.Context, method, path string, body []byte, result any) error {
	req, err := newRequest(ctx, method, strings.TrimSuffix(k.Host, "/")+path, body)
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("Authorization", "Bearer "+strings.TrimSpace(k.ServiceAccountJWT))
	return fetch(k.client, req, result)
}
