name: rollback-overtakes-a-switch
about: >
  A re-bootstrap makes a robot roll back while it switches to a release that then fails to start. The robot started the
  old slot without switching back, so it still counted as updating during the next rollout (quorum-kept).
seed: 1843
duration: 1m25s
world: {profile: local}
fleet:
  - {name: cart, count: 2, model: mk1}
  - {name: tug, count: 2, model: mk2}
releases:
  - {version: "1.0", size: 8KiB}
  - {version: "1.1", size: 75KiB}
  - {version: "1.2", size: 8KiB, behaviour: crash-at-start}
story:
  - after: joined + 5s
    timeout: 30s
    ship:
      version: "1.1"
      max_failures: 0
      waves: [20%, 50%, 100%]
      soak: 1s
      batch: 1
      install_deadline: 2m
      prefetch: all
  - {after: committed 1.1, timeout: 30s, stolen: true, rotate: routine}
  - after: done 1.1
    timeout: 30s
    ship:
      version: "1.2"
      max_failures_share: 30%
      waves: [20%, 50%, 100%]
      soak: 1s
      batch: 50%
      install_deadline: 2m
      prefetch: stage
  - {after: canary 1.2, timeout: 30s, genesis: {}}
  - after: in-quarantine 1.2
    timeout: 30s
    ship:
      version: "1.2"
      max_failures_share: 30%
      waves: [50%, 100%]
      soak: 1s
      batch: 50%
      install_deadline: 2m
      prefetch: stage
      despite_quarantine: true
      reason: repaired
