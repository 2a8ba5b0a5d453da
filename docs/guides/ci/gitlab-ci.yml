# .gitlab-ci.yml: a sweep on four runners, merged at the end. All runners use the same binary, because
# `merge` refuses shards from different builds.
image: rust:1.100

build:
  stage: build
  script: cargo build --release --bin seedbed
  artifacts:
    paths: ["target/release/seedbed"]

sweep:
  stage: test
  parallel: 4
  script:
    - ./target/release/seedbed sweep scenarios/library/*/storm.json --seeds 20000 --campaign $CI_PIPELINE_ID --shard auto --out part-$CI_NODE_INDEX --junit junit.xml
  artifacts:
    when: always
    paths: ["part-*"]
    reports: { junit: junit.xml }

merge:
  stage: deploy
  when: always
  script:
    - ./target/release/seedbed merge part-* --out all
  artifacts:
    when: always
    # Commit the files of seedbed-regressions. Every later run then tries them first.
    paths: ["all", "seedbed-regressions"]
