name: retries-end-before-the-switch
about: >
  Power cuts interrupt the retries of a first install before the switch. Each one quadrupled the delay, so the robot
  ran nothing for an hour (explain-is-true).
seed: 70362
duration: 55m
until_stable: true
world: {profile: mesh}
fleet:
  - {name: cart, count: 5, model: mk1, labels: {zone: a}}
operators:
  - {name: laptop, start: 2s}
releases:
  - {version: "1.0", size: 8KiB}
  - {version: "1.1", size: 300KiB, behaviour: unhealthy-after 40s}
story:
  - after: joined + 5s
    timeout: 1m30s
    ship:
      version: "1.1"
      canary: 0%
      canary_min: 0
      max_failures_share: 30%
      waves: [50%, 100%]
      batch: 100%
      install_deadline: 30s
  - {after: wave 1.1, timeout: 1m30s, rollback: {reason: wrong}}
faults:
  - from: 15s
    every: 25s
    jitter: 5s
    times: 3
    for: 3s
    pick: random 1 of followers
    loss: {rate: 30%}
  - from: 15s
    every: 25s
    jitter: 5s
    times: 8
    for: 15s
    pick: voters
    loss: {rate: 30%, burst: 5, to: laptop, direction: in}
  - {from: 15s, every: 25s, times: 8, pick: random 50%, crash: {restart: 30s, step: app/trial}}
  - from: 40s
    every: 25s
    times: 8
    pick: leader
    spread: 10s
    restart: {down: 30s, program_first: 500ms}
  - from: 15s
    every: 25s
    jitter: 5s
    times: 8
    pick: canaries
    restart: {down: 1s, program_first: 500ms}
  - from: 40s
    every: 25s
    jitter: 5s
    times: 3
    for: 3s
    pick: random 50%
    behave: {as: crash-after 20s}
