use anyhow::Result;
#[derive(clap::Args, Default)]
pub struct PicturesArgs {}
impl PicturesArgs {
    pub fn run(&self) -> Result<()> {
        Ok(())
    }
}
