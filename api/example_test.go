package api_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"

	"github.com/binnacle-project/binnacle/api"
)

// List the nodes of a cluster.
func ExampleClient_Nodes() {
	manager := startManager()
	defer manager.Close()

	client, err := api.NewClient(manager.URL, os.Getenv("BINNACLE_TOKEN"), nil)
	if err != nil {
		log.Fatal(err)
	}
	nodes, err := client.Nodes(context.Background())
	if err != nil {
		log.Fatal(err)
	}
	for _, n := range nodes {
		fmt.Println(n.Name, n.State)
	}
	// Output:
	// gw-1 alive
	// gw-2 down
}

// Push a configuration, and roll it out to one node before all others.
func ExampleClient_CreateRevision() {
	manager := startManager()
	defer manager.Close()

	ctx := context.Background()
	client, err := api.NewClient(manager.URL, os.Getenv("BINNACLE_TOKEN"), nil)
	if err != nil {
		log.Fatal(err)
	}
	revision, err := client.CreateRevision(ctx, "default", api.NewRevision{
		Config:  []byte(`{"version": 3, "timeout": "5s"}`),
		Message: "raise the timeout",
	})
	if err != nil {
		log.Fatal(err)
	}
	rollout, err := client.StartRollout(ctx, "default", api.NewRollout{
		Revision: revision.Number,
		Strategy: "steps",
		Steps:    []api.NewStep{{Nodes: 1, Bake: 120}, {Percent: 100}},
	})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("the rollout of revision %d is %s\n", rollout.To, rollout.State)
	// Output: the rollout of revision 8 is running
}

// An error from the manager is a Problem. For a refused configuration, it lists every fault.
func ExampleProblem() {
	manager := startManager()
	defer manager.Close()

	client, err := api.NewClient(manager.URL, os.Getenv("BINNACLE_TOKEN"), nil)
	if err != nil {
		log.Fatal(err)
	}
	_, err = client.CreateRevision(context.Background(), "default", api.NewRevision{
		Config: []byte(`{"version": 3, "timeout": "soon"}`),
		DryRun: true,
	})
	if problem, ok := errors.AsType[*api.Problem](err); ok {
		fmt.Println(problem.Status)
		for _, fault := range problem.Faults {
			fmt.Println(fault.Path, fault.Message)
		}
	}
	// Output:
	// 422
	// /timeout must be a duration
}

// startManager stands in for a manager, so that the examples run anywhere. A real one listens
// at http://127.0.0.1:9897.
func startManager() *httptest.Server {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /v1/nodes", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"items": [{"name": "gw-1", "state": "alive"}, {"name": "gw-2", "state": "down"}]}`)
	})
	mux.HandleFunc("POST /v1/groups/default/revisions", func(w http.ResponseWriter, r *http.Request) {
		if config, _ := io.ReadAll(r.Body); strings.Contains(string(config), "soon") {
			w.Header().Set("Content-Type", api.ProblemType)
			w.WriteHeader(http.StatusUnprocessableEntity)
			fmt.Fprint(w, `{"title": "Unprocessable Entity", "status": 422, "faults": [{"path": "/timeout", "message": "must be a duration"}]}`)
			return
		}
		fmt.Fprint(w, `{"number": 8}`)
	})
	mux.HandleFunc("POST /v1/groups/default/rollouts", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"to": 8, "state": "running"}`)
	})
	return httptest.NewServer(mux)
}
