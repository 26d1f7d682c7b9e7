name: rollback-interrupted-thrice
about: A robot retries a rollback that has been interrupted three times before the switch.
seed: 103858
duration: 35m
until_stable: true
world: {voters: {count: 3}}
fleet:
  - {name: cart, count: 3, model: mk1, labels: {zone: a}}
operators:
  - {name: laptop}
releases:
  - {version: "1.0", size: 8KiB, installed: true}
  - {version: "1.1", size: 300KiB}
  - {version: "1.2", size: 64KiB}
  - {version: "1.3", size: 64KiB}
story:
  - after: joined
    timeout: 45s
    ship:
      version: "1.1"
      waves: [20%, 50%, 100%]
      soak: 2s
      batch: 100%
      install_deadline: 30s
      on_silence: fail
      prefetch: all
  - {after: done 1.1 + 5s, timeout: 45s, rollback: {reason: wrong}}
  - after: done 1.1
    timeout: 45s
    ship:
      version: "1.2"
      waves: [20%, 50%, 100%]
      batch: 100%
      install_deadline: 30s
      on_silence: fail
      prefetch: all
  - after: done 1.2
    timeout: 45s
    ship:
      version: "1.3"
      waves: [20%, 50%, 100%]
      batch: 50%
      install_deadline: 30s
      on_silence: fail
      prefetch: all
  - {after: held 1.3, timeout: 45s, resume: approved}
faults:
  - {from: 15s, every: 25s, times: 3, for: 15s, partition: {shares: [30%]}}
  - {from: 40s, every: 25s, jitter: 5s, times: 3, for: 3s, partition: {shares: [30%]}}
  - from: 15s
    every: 25s
    jitter: 5s
    times: 8
    pick: running=1.1
    crash: {restart: 30s, step: app/activated}
  - {from: 15s, every: 25s, times: 3, pick: model=mk1, power_cut: {restart: 30s, step: app/trial}}
