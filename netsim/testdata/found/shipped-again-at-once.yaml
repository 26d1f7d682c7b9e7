name: shipped-again-at-once
about: >
  A blocked release is shipped again right after its rollback has ended. The checker had not seen the end, and the new
  rollout had lifted the block, which was its only other sign of the end (one-active-rollout). It also blamed the
  rollback command for the robots of the new rollout (exit-code-is-true).
duration: 32s
world: {profile: local}
fleet: [{name: cart, count: 4}]
releases:
  - {version: "1.0", size: 8KiB}
  - {version: "1.1", size: 8KiB}
story:
  - {after: joined + 5s, ship: {version: "1.1", brief: true, soak: 1s, waves: [100%]}}
  - {at: 23.4s, rollback: {}}
  - {at: 26.3s, ship: {version: "1.1", brief: true, soak: 1s, waves: [100%], despite_quarantine: true, reason: repaired}}
