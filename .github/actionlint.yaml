# GitHub hosts this runner, but actionlint 1.7.12 does not know its label.
self-hosted-runner:
  labels: [ubuntu-26.04-arm]
