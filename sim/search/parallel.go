package search

import (
	"runtime"
	"sync"
)

// InOrder calls run(0), run(1) and so on in parallel, on the given number of
// goroutines, or one per core if workers is 0. Each call returns a function. InOrder
// calls these functions sequentially, in index order, on the caller's goroutine.
//
// InOrder stops when run returns nil or a returned function returns false. A few later
// calls to run may already have been made; their results are discarded.
func InOrder(workers int, run func(i int) func() bool) {
	if workers <= 0 {
		workers = runtime.GOMAXPROCS(0)
	}
	results := make([]chan func() bool, 4*workers) // run i sends its result to results[i%len]
	for i := range results {
		results[i] = make(chan func() bool, 1)
	}
	var running sync.WaitGroup
	defer running.Wait()
	stop := make(chan struct{})
	defer close(stop)
	jobs := make(chan int, len(results)-1)
	for range workers {
		running.Go(func() {
			for {
				select {
				case i := <-jobs:
					results[i%len(results)] <- run(i)
				case <-stop:
					return
				}
			}
		})
	}
	next := 0
	for ; next < cap(jobs); next++ {
		jobs <- next
	}
	for i := 0; ; i++ {
		handle := <-results[i%len(results)]
		if handle == nil || !handle() {
			return
		}
		jobs <- next
		next++
	}
}
