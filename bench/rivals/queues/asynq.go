package main

import (
	"context"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/hibiken/asynq"
)

func startAsynq(ctx context.Context, dir string, _ int, sum *atomic.Int64) (*queue, error) {
	socket := filepath.Join(dir, "redis.sock")
	stopServer, err := serve(exec.Command("redis-server", "--port", "0", "--unixsocket", socket, "--dir", dir))
	if err != nil {
		return nil, err
	}
	redis := asynq.RedisClientOpt{Network: "unix", Addr: socket}
	client, inspector := asynq.NewClient(redis), asynq.NewInspector(redis)
	server := asynq.NewServer(redis, asynq.Config{Concurrency: workers, TaskCheckInterval: poll, LogLevel: asynq.ErrorLevel})

	err = await(ctx, client.Ping)
	if err == nil {
		err = server.Start(asynq.HandlerFunc(func(_ context.Context, task *asynq.Task) error {
			n, err := strconv.Atoi(string(task.Payload()))
			sum.Add(int64(n))
			return err
		}))
	}
	if err != nil {
		stopServer()
		return nil, err
	}

	return &queue{
		submit: func(ctx context.Context, n int) error {
			_, err := client.EnqueueContext(ctx, asynq.NewTask("number", []byte(strconv.Itoa(n))), asynq.Retention(time.Hour))
			return err
		},
		completed: func(context.Context) (int, error) {
			info, err := inspector.GetQueueInfo("default")
			if err != nil {
				return 0, err
			}
			return info.Completed, nil
		},
		stop: func() {
			server.Shutdown()
			stopServer()
		},
	}, nil
}
