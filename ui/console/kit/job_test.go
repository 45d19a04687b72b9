package kit

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"go.uber.org/zap"

	"quorate/ui/console/i18n"
)

func TestOneUserCannotTakeAllJobs(t *testing.T) {
	s := &Server{Log: zap.NewNop(), Services: http.NotFoundHandler}
	quick := func(context.Context, Service, func(i18n.Phrase)) (Outcome, error) { return Outcome{}, nil }
	endless := func(context.Context, Service, func(i18n.Phrase)) (Outcome, error) {
		<-t.Context().Done()
		return Outcome{}, nil
	}
	run := func(name, id string) {
		j, err := s.begin(&job{ID: id}, User{Name: name}, quick)
		if err != nil {
			t.Fatalf("job %s of %s: %v", id, name, err)
		}
		<-j.Done
	}
	run("anna", "first")
	for i := range maxJobs {
		run("oleg", fmt.Sprint("quick", i))
	}
	if s.Jobs.Of(User{Name: "anna"}, "first") == nil {
		t.Error("one user's jobs have displaced the result of another")
	}
	var err error
	for i := 0; i < maxRunning && err == nil; i++ {
		_, err = s.begin(&job{ID: fmt.Sprint(i)}, User{Name: "oleg"}, endless)
	}
	if err == nil || !strings.Contains(err.Error(), "the limit for a user") {
		t.Errorf("one user's last job = %v, want a refusal that names the limit", err)
	}
	run("anna", "second")
}
