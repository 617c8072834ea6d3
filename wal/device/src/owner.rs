//! Whose a new data directory is. Root prepares directories for a service that runs as another user.

use std::fs;
use std::io;
use std::os::unix::fs::{MetadataExt, lchown};
use std::path::{Path, PathBuf};

/// The owner of a data directory, or of the nearest folder above it, as it was before anything was made there.
#[derive(Clone, Debug)]
pub struct Owner {
    /// None where what is made stays its maker's.
    heir: Option<(u32, u32)>,
    /// Folders that were not there, the innermost first.
    absent: Vec<PathBuf>,
}

impl Owner {
    /// To be asked before anything is made.
    #[must_use]
    pub fn of(root: &Path) -> Owner {
        let named = |above: &&Path| !above.as_os_str().is_empty();
        let absent: Vec<PathBuf> =
            root.ancestors().filter(named).take_while(|above| !above.exists()).map(Path::to_owned).collect();
        let there = root.ancestors().filter(named).nth(absent.len()).unwrap_or(Path::new("."));
        let heir = fs::metadata(there).ok().map(|there| (there.uid(), there.gid()));
        Owner { heir: heir.filter(|(user, _)| own_user() == 0 && *user != 0), absent }
    }

    /// Gives it a file or a folder with all in it. Links are not followed, and a folder comes last: until then its new
    /// owner cannot put anything there.
    ///
    /// # Errors
    /// The operating system refused.
    pub fn give(&self, path: &Path) -> io::Result<()> {
        let Some((user, group)) = self.heir else { return Ok(()) };
        if fs::symlink_metadata(path)?.is_dir() {
            fs::read_dir(path)?.try_for_each(|entry| self.give(&entry?.path()))?;
        }
        lchown(path, Some(user), Some(group))
    }

    /// Gives it the folders that were made for the data directory, and nothing in them.
    ///
    /// # Errors
    /// The operating system refused.
    pub fn give_folders(&self) -> io::Result<()> {
        let Some((user, group)) = self.heir else { return Ok(()) };
        self.absent.iter().try_for_each(|folder| lchown(folder, Some(user), Some(group)))
    }

    /// Removes those folders, as far as they are empty.
    pub fn remove_folders(&self) {
        // What is not empty is somebody's.
        let _ = self.absent.iter().try_for_each(fs::remove_dir);
    }
}

/// A file belongs to another user than this process's.
#[derive(Clone, Debug)]
pub struct Foreign {
    /// That user's name.
    pub owner: String,
}

impl Foreign {
    /// None if it is this user's, or is not there.
    #[must_use]
    pub fn of(path: &Path) -> Option<Foreign> {
        let owner = fs::metadata(path).ok()?.uid();
        (owner != own_user()).then(|| Foreign { owner: user_name(owner) })
    }

    /// The command that gives a data directory to this process's user.
    #[must_use]
    pub fn chown(&self, root: &Path) -> String {
        let quoted = root.display().to_string().replace('\'', "'\\''");
        format!("sudo chown -R {} '{quoted}'", user_name(own_user()))
    }
}

fn own_user() -> u32 {
    rustix::process::geteuid().as_raw()
}

/// The name of a user, or its number where the host has no name for it.
#[must_use]
pub fn user_name(user: u32) -> String {
    let (users, number) = (fs::read_to_string("/etc/passwd").unwrap_or_default(), user.to_string());
    let named = users.lines().find(|line| line.split(':').nth(2) == Some(&number));
    named.and_then(|line| line.split(':').next()).map_or(number.clone(), str::to_owned)
}
