package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"sync/atomic"
	"syscall"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/riverqueue/river"
	"github.com/riverqueue/river/riverdriver/riverpgxv5"
	"github.com/riverqueue/river/rivermigrate"
)

// nobody is the user of a PostgreSQL that root starts, because it refuses to run as root.
const nobody = 65534

type number struct{ N int }

func (number) Kind() string { return "number" }

func startRiver(ctx context.Context, dir string, clients int, sum *atomic.Int64) (_ *queue, err error) {
	stopServer, err := startPostgres(dir)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			stopServer()
		}
	}()
	pool, err := pgxpool.New(ctx, fmt.Sprintf("host=%s user=postgres pool_max_conns=%d", dir, clients+8))
	if err != nil {
		return nil, err
	}
	if err := await(ctx, func() error { return pool.Ping(ctx) }); err != nil {
		return nil, err
	}

	driver, quiet := riverpgxv5.New(pool), slog.New(slog.DiscardHandler)
	migrator, err := rivermigrate.New(driver, &rivermigrate.Config{Logger: quiet})
	if err != nil {
		return nil, err
	}
	if _, err := migrator.Migrate(ctx, rivermigrate.DirectionUp, nil); err != nil {
		return nil, err
	}

	all := river.NewWorkers()
	river.AddWorker(all, river.WorkFunc(func(_ context.Context, job *river.Job[number]) error {
		sum.Add(int64(job.Args.N))
		return nil
	}))
	client, err := river.NewClient(driver, &river.Config{
		Workers: all, Queues: map[string]river.QueueConfig{river.QueueDefault: {MaxWorkers: workers}},
		FetchCooldown: poll, Logger: quiet, // the default would cap it at 1,000 jobs a second
	})
	if err != nil {
		return nil, err
	}

	return &queue{
		submit: func(ctx context.Context, n int) error {
			_, err := client.Insert(ctx, number{n}, nil)
			return err
		},
		submitAll: func(ctx context.Context, jobs int) error {
			params := make([]river.InsertManyParams, jobs)
			for i := range params {
				params[i].Args = number{i + 1}
			}
			_, err := client.InsertManyFast(ctx, params) // one COPY, so it accepts all jobs or none, as SubmitAll does
			return err
		},
		completed: func(ctx context.Context) (n int, err error) {
			err = pool.QueryRow(ctx, "select count(*) from river_job where state = 'completed'").Scan(&n)
			return n, err
		},
		upkeep: func(ctx context.Context) error {
			// By default, autovacuum visits a database every minute, and a checkpoint comes every five.
			if _, err := pool.Exec(ctx, "vacuum analyze river_job"); err != nil {
				return err
			}
			_, err := pool.Exec(ctx, "checkpoint")
			return err
		},
		stop: func() {
			_ = client.Stop(ctx)
			pool.Close()
			stopServer()
		},
	}, client.Start(ctx)
}

// startPostgres starts the newest server that Debian's packages have installed.
func startPostgres(dir string) (stop func(), err error) {
	installed, _ := filepath.Glob("/usr/lib/postgresql/*/bin")
	if len(installed) == 0 {
		return nil, errors.New("PostgreSQL is not installed")
	}
	var user *syscall.Credential
	if os.Getuid() == 0 {
		user = &syscall.Credential{Uid: nobody, Gid: nobody}
		if err := os.Chown(dir, nobody, nobody); err != nil {
			return nil, err
		}
	}
	command := func(name string, args ...string) *exec.Cmd {
		cmd := exec.Command(filepath.Join(installed[len(installed)-1], name), append(args, "-D", "data")...)
		cmd.Dir = dir
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: user}
		return cmd
	}

	if out, err := command("initdb", "-U", "postgres", "-A", "trust").CombinedOutput(); err != nil {
		return nil, fmt.Errorf("initdb: %w: %s", err, out)
	}
	return serve(command("postgres", "-k", dir, "-c", "listen_addresses="))
}
