package login

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"praetor/internal/network"
)

// kubernetes asks an API server whose token it was given.
type kubernetes struct {
	Host, CACert      string
	ServiceAccountJWT string // of an account that may create TokenReviews

	client *http.Client
}

func (k *kubernetes) prepare(n network.Network) (err error) {
	if k.Host == "" || k.ServiceAccountJWT == "" {
		return errors.New("Config.Host and Config.ServiceAccountJWT are required")
	}
	if !strings.Contains(k.Host, "://") {
		k.Host = "https://" + k.Host
	}
	k.client, err = newClient(n, k.CACert)
	return err
}

func (k *kubernetes) Example() Claims { return serviceAccount("x", "x", "x") }

func serviceAccount(namespace, name, uid string) Claims {
	return Claims{Values: map[string]string{"serviceaccount.namespace": namespace, "serviceaccount.name": name, "serviceaccount.uid": uid}}
}

func (k *kubernetes) Verify(ctx context.Context, bearer string, _ time.Time) (Claims, error) {
	body, _ := json.Marshal(map[string]any{"apiVersion": "authentication.k8s.io/v1", "kind": "TokenReview", "spec": map[string]string{"token": bearer}})
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, strings.TrimSuffix(k.Host, "/")+"/apis/authentication.k8s.io/v1/tokenreviews", bytes.NewReader(body))
	if err != nil {
		return Claims{}, err
	}
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("Authorization", "Bearer "+strings.TrimSpace(k.ServiceAccountJWT))
	var review struct {
		Status struct {
			Authenticated bool
			User          struct{ Username, UID string }
		}
	}
	if err := fetch(k.client, req, &review); err != nil {
		return Claims{}, fmt.Errorf("ask Kubernetes to review the token: %w", err)
	}
	account, isAccount := strings.CutPrefix(review.Status.User.Username, "system:serviceaccount:")
	namespace, name, whole := strings.Cut(account, ":")
	if !review.Status.Authenticated || !isAccount || !whole {
		return Claims{}, refused("Kubernetes knows no service account with it")
	}
	return serviceAccount(namespace, name, review.Status.User.UID), nil
}
