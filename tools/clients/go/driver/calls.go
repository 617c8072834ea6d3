package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"assize.example/assize"
)

func connect(c *call) (*assize.Client, error) {
	var options []assize.Option
	if c.Token != "" {
		options = append(options, assize.WithToken(c.Token))
	}
	if c.CAFile != "" {
		options = append(options, assize.WithCAFile(c.CAFile))
	}
	if c.IdentityFile != "" {
		options = append(options, assize.WithIdentityFile(c.IdentityFile))
	}
	if c.TimeoutMS > 0 {
		options = append(options, assize.WithTimeout(milliseconds(c.TimeoutMS)))
	}
	if c.Discover != nil && !*c.Discover {
		options = append(options, assize.WithoutDiscovery())
	}
	for name, value := range c.Headers {
		options = append(options, assize.WithHeader(name, value))
	}
	return assize.New(c.URLs, options...)
}

func run(client *assize.Client, c *call) object {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	if c.CancelAfterMS != nil {
		defer time.AfterFunc(milliseconds(*c.CancelAfterMS), cancel).Stop()
	}
	if c.TimeoutMS > 0 && c.Call != "submit_all" && c.Call != "outcomes" {
		var stop context.CancelFunc
		ctx, stop = context.WithTimeout(ctx, milliseconds(c.TimeoutMS))
		defer stop()
	}
	switch c.Call {
	case "submit":
		return ending(client.Submit(ctx, c.event(), c.options()...))
	case "submit_all":
		return submitAll(ctx, client, c)
	case "prepare":
		prepared, err := client.Prepare(ctx, c.event(), c.options()...)
		return orFailure(object{"prepared": prepared}, err)
	case "get":
		entity, err := client.Read(ctx, c.Domain, c.Entity, cmp.Or(c.Consistency, assize.Linearizable))
		if errors.Is(err, assize.ErrNotFound) {
			err = nil
		}
		return orFailure(object{"state": entity.State}, err)
	case "list":
		return list(ctx, client, c)
	case "query":
		response, err := client.Query(ctx, c.event(), assize.Linearizable)
		return orFailure(object{"response": response}, err)
	case "scan":
		return collect(client.Scan(ctx, c.Domain, c.Range))
	case "outcomes":
		return outcomes(ctx, client, c)
	case "close":
		return orFailure(object{"ok": true}, client.Close())
	case "cpu":
		return object{"cpu_us": cpu().Microseconds()}
	case "bench":
		return bench(client, c)
	case "latency":
		return latency(ctx, client, c)
	}
	return failure(fmt.Errorf("there is no call %q", c.Call))
}

func submitAll(ctx context.Context, client *assize.Client, c *call) object {
	submissions := make([]assize.Submission, len(c.Events))
	for i, s := range c.Events {
		if submissions[i].Event = s.event(); s.Key != nil {
			submissions[i].Key = *s.Key
		}
	}
	var options []assize.SubmitAllOption
	if c.TimeoutMS > 0 {
		options = append(options, assize.ProgressTimeout(milliseconds(c.TimeoutMS)))
	}
	results, _ := client.SubmitAll(ctx, submissions, options...) // The results hold the error, too.
	endings := make([]object, len(results))
	for i, result := range results {
		endings[i] = ending(result.Answer, result.Err)
	}
	return object{"endings": endings}
}

func list(ctx context.Context, client *assize.Client, c *call) object {
	var options []assize.ListOption
	if c.Kind != "" {
		options = append(options, assize.Kind(c.Kind))
	}
	if c.Of != "" {
		options = append(options, assize.Of(c.Of))
	}
	return collect(client.List(ctx, c.Domain, options...))
}

func collect(found iter.Seq2[assize.Entity, error]) object {
	entities := []object{}
	for entity, err := range found {
		if err != nil {
			return failure(err)
		}
		entities = append(entities, object{"entity": entity.Name, "state": entity.State})
	}
	return object{"entities": entities}
}

func outcomes(ctx context.Context, client *assize.Client, c *call) object {
	var options []assize.OutcomesOption
	if c.Duplicates {
		options = append(options, assize.IncludeDuplicates())
	}
	if c.TimeoutMS > 0 {
		options = append(options, assize.StreamTimeout(milliseconds(c.TimeoutMS)))
	}
	result, came := object{}, []assize.Outcome{}
	for outcome, err := range client.Outcomes(ctx, c.After, options...) {
		if err != nil {
			result = failure(err)
		} else if came = append(came, outcome); len(came) == c.Limit {
			break
		}
	}
	result["outcomes"] = came
	return result
}

func bench(client *assize.Client, c *call) object {
	var begun, applied atomic.Int64
	var callers sync.WaitGroup
	cpuBefore, began := cpu(), time.Now()
	for range c.Callers {
		callers.Add(1)
		go func() {
			defer callers.Done()
			for begun.Add(1) <= c.Count {
				if answer, err := client.Submit(context.Background(), c.event()); err == nil && answer.Applied {
					applied.Add(1)
				}
			}
		}()
	}
	callers.Wait()
	return object{"applied": applied.Load(), "cpu_us": (cpu() - cpuBefore).Microseconds(), "wall_us": time.Since(began).Microseconds()}
}

func latency(ctx context.Context, client *assize.Client, c *call) object {
	times := make([]int64, c.Count)
	for i := range times {
		began := time.Now()
		if _, err := client.Submit(ctx, c.event()); err != nil {
			return failure(err)
		}
		times[i] = time.Since(began).Microseconds()
	}
	return object{"times_us": times}
}

func (s *submission) event() assize.Event {
	switch {
	case s.Prepared != nil:
		return *s.Prepared
	case s.All == nil:
		return assize.JSON(s.Domain, s.Event)
	}
	var all assize.Transaction
	for _, member := range s.All {
		all = append(all, member.event())
	}
	return all
}

func (s *submission) options() []assize.SubmitOption {
	if s.Key == nil {
		return nil
	}
	return []assize.SubmitOption{assize.Key(*s.Key)}
}

func ending(answer assize.Answer, err error) object {
	var unknown *assize.OutcomeUnknown
	var notApplied *assize.NotApplied
	switch {
	case errors.As(err, &unknown):
		return object{"ending": "unknown", "prepared": unknown.Prepared, "detail": err.Error()}
	case errors.As(err, &notApplied):
		return object{"ending": "not_applied", "status": notApplied.Status, "unsent": notApplied.Unsent(), "detail": notApplied.Err.Error()}
	case err != nil:
		return failure(err)
	}
	result := object{
		"ending": "answer", "applied": answer.Applied, "key": answer.Key, "reason": nil, "reason_name": nil,
		"response": answer.Response, "responses": answer.Responses, "failed": answer.Failed,
	}
	if answer.Reason != 0 {
		result["reason"] = answer.Reason
	}
	if answer.ReasonName != "" {
		result["reason_name"] = answer.ReasonName
	}
	return result
}

func orFailure(result object, err error) object {
	if err != nil {
		return failure(err)
	}
	return result
}

func failure(err error) object {
	var gone *assize.OutcomesGone
	name := "other"
	switch {
	case errors.As(err, &gone):
		name = "outcomes_gone"
	case errors.Is(err, assize.ErrAnotherCluster):
		name = "another_cluster"
	case errors.Is(err, assize.ErrDenied):
		name = "denied"
	case errors.Is(err, assize.ErrClosed):
		name = "closed"
	case errors.Is(err, context.DeadlineExceeded):
		name = "timeout"
	}
	return object{"error": name, "detail": err.Error()}
}

func cpu() time.Duration {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		panic(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

func milliseconds(count float64) time.Duration {
	return time.Duration(count * float64(time.Millisecond))
}
