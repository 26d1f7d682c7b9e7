name: newcomer-is-on-trial
about: >
  A robot joins during a rollout, and catches up when it completes. A rollout of another component starts at that moment.
  The first command exited with 0 while the robot's trial was still running (exit-code-is-true).
seed: 1093
duration: 35m
until_stable: true
world: {control: 16KiB}
fleet:
  - {name: cart, count: 2, model: mk1, labels: {zone: a}}
  - {name: newcomer, model: mk1, labels: {zone: a}, late: true}
operators:
  - {name: laptop}
releases:
  - {version: "1.0", size: 8KiB}
  - {version: "1.1", size: 300KiB, behaviour: fails-on mk1}
  - {version: "1.2", size: 64KiB, behaviour: unhealthy-after 30s}
  - {version: "1.0", component: nav, size: 8KiB}
  - {version: "1.1", component: nav, size: 8KiB}
story:
  - after: in-quarantine 1.1
    timeout: 45s
    ship:
      version: nav/1.1
      max_failures: 0
      waves: [100%]
      healthy_deadline: 30s
      silence_deadline: 40s
      install_deadline: 2m
  - {after: armed nav/1.1 + 1s, timeout: 45s, invite: {groups: newcomer}}
  - after: done nav/1.1
    timeout: 45s
    ship:
      version: "1.2"
      max_failures_share: 30%
      waves: [20%, 50%, 100%]
      soak: 20s
      healthy_deadline: 30s
      silence_deadline: 40s
      install_deadline: 30s
