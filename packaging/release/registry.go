package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/remote/transport"
)

// This file has the questions that the builder asks a registry.

// credentials are those that `docker login` or `podman login` has stored.
var credentials = authn.DefaultKeychain

// asPusher returns the option to read a repository with a token for pushing. To a token for
// pulling, some registries answer 401 until the repository exists.
func asPusher(repository name.Repository) (remote.Option, error) {
	ctx := context.Background()
	login, err := authn.Resolve(ctx, credentials, repository)
	if err != nil {
		return nil, err
	}
	scopes := []string{repository.Scope(transport.PushScope)}
	authorized, err := transport.NewWithContext(ctx, repository.Registry, login, transport.NewRetry(remote.DefaultTransport), scopes)
	if err != nil {
		return nil, err
	}
	return remote.WithTransport(authorized), nil
}

// lookUp returns what is published under a tag, or nil if the registry answers 404. Any other
// refusal is an error, because it could hide a release that a push would replace.
func lookUp(tag name.Tag) (*remote.Descriptor, error) {
	login, err := asPusher(tag.Context())
	if err != nil {
		return nil, fmt.Errorf("log in for %s: %w", tag.Context(), err)
	}
	found, err := remote.Get(tag, login)
	refusal, isRefusal := errors.AsType[*transport.Error](err)
	switch {
	case isRefusal && refusal.StatusCode == http.StatusNotFound:
		return nil, nil
	case err != nil:
		return nil, fmt.Errorf("look up %s: %w", tag, err)
	}
	return found, nil
}

// checkPushable returns what is published under a tag. If that is nothing, it makes sure that the
// registry would take an upload.
func checkPushable(tag name.Tag) (*remote.Descriptor, error) {
	found, err := lookUp(tag)
	if found != nil || err != nil {
		return found, err
	}
	// This opens an upload and cancels it, which a repeated run must not do.
	return nil, remote.CheckPushPermission(tag, credentials, remote.DefaultTransport)
}

// commitOf returns the commit of a published image, which is the same for all its architectures.
func commitOf(published *remote.Descriptor) (string, error) {
	index, err := published.ImageIndex()
	if err != nil {
		return "", err
	}
	list, err := index.IndexManifest()
	if err != nil || len(list.Manifests) == 0 {
		return "", err
	}
	image, err := index.Image(list.Manifests[0].Digest)
	if err != nil {
		return "", err
	}
	file, err := image.ConfigFile()
	if err != nil {
		return "", err
	}
	return file.Config.Labels[commitLabel], nil
}
