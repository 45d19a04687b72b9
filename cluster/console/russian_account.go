package console

// russianAccount holds the texts of the pages for users and signing in.
var russianAccount = map[string]string{
	// Signing in.
	"User name":                  "Имя пользователя",
	"Password":                   "Пароль",
	"Continue with %s":           "Войти через %s",
	"Open the console":           "Открыть консоль",
	"Use a code from clusterctl": "Войти с кодом из clusterctl",
	"Use a password":             "Войти с паролем",
	"A local user, or your name in the directory.":                    "Локальный пользователь или ваше имя в каталоге.",
	"The six digits from your authenticator app, or a recovery code.": "Шесть цифр из приложения-аутентификатора или резервный код.",
	"the name or the password is wrong, or the user is disabled":      "Неверное имя или пароль, либо пользователь отключён",
	"the code is wrong or was already used: enter the next one, or a recovery code": "Код неверен или уже использован: " +
		"введите следующий или резервный код",
	"too many sign-ins have failed: wait 15 minutes, or use a computer from which you have signed in before": "Слишком много неудачных " +
		"попыток входа: подождите 15 минут или войдите с компьютера, с которого уже входили",
	"too many sign-ins are in progress: try again":                   "Слишком много одновременных попыток входа: повторите",
	"your account has no role in this cluster: ask an administrator": "У вас нет роли в этом кластере: обратитесь к администратору",
	"this node has no quorum, so only local users can sign in, and not with a recovery code": "У этого узла нет кворума, поэтому войти " +
		"могут только локальные пользователи, и не по резервному коду",
	"the sign-in has taken too long: begin again": "Вход занял слишком много времени: начните заново",
	"the provider has refused the sign-in: %s":    "Поставщик удостоверений отклонил вход: %s",

	// The user's own account.
	"Signing in":            "Вход",
	"Second factor":         "Второй фактор",
	"an authenticator app":  "приложение-аутентификатор",
	"not set up":            "не настроен",
	"Unused recovery codes": "Осталось резервных кодов",
	"Your password is managed in the directory %s.": "Вашим паролем управляет каталог %s.",
	"The command line on your computer":             "Командная строка на вашем компьютере",
	"`clusterctl login ADDRESS` asks for your password. Continue only if it shows this fingerprint:": "`clusterctl login ADDRESS` " +
		"запросит пароль. Продолжайте, только если команда покажет этот отпечаток:",
	"Change your password":      "Сменить пароль",
	"Current password":          "Текущий пароль",
	"New password":              "Новый пароль",
	"Repeat the password":       "Повторите пароль",
	"At least %d characters.":   "Не менее %d символов.",
	"Set up a second factor":    "Настроить второй фактор",
	"Remove your second factor": "Удалить второй фактор",
	"QR code of the key":        "QR-код ключа",
	"Code from the app":         "Код из приложения",
	"Save your recovery codes":  "Сохраните резервные коды",
	"I have saved them":         "Коды сохранены",
	"Your other sessions and your access files will end.":     "Остальные ваши сеансы завершатся, а файлы доступа перестанут действовать.",
	"Your previous key and recovery codes will stop working.": "Прежний ключ и резервные коды перестанут действовать.",
	"Scan this code with an authenticator app, or type the key into it:": "Отсканируйте код приложением-аутентификатором " +
		"или введите в него ключ:",
	"The second factor is set up. If you lose your phone, each of these codes signs you in once. They are not shown again.": "Второй " +
		"фактор настроен. Если вы потеряете телефон, по каждому из этих кодов можно войти один раз. Больше они показаны не будут.",
	"Your password was changed. Your other sessions and your access files have ended.": "Пароль изменён. Остальные ваши сеансы " +
		"завершены, файлы доступа больше не действуют.",
	"Your second factor was removed.":                                            "Второй фактор удалён.",
	"the current password is wrong":                                              "Текущий пароль неверен",
	"the code is wrong: enter the current one, and check the clock of the phone": "Код неверен: введите текущий и проверьте часы телефона",
	"the two new passwords differ: type them again":                              "Новые пароли не совпадают: введите их заново",
	"the new password is too short: use at least %d characters":                  "Новый пароль слишком короткий: нужно не менее %d символов",
	"this page is for local users: you have no password in this cluster": "Эта страница для локальных пользователей: " +
		"у вас нет пароля в этом кластере",

	// The list of users.
	"reader":                                "читатель",
	"operator":                              "оператор",
	"admin":                                 "администратор",
	"no role":                               "нет роли",
	"%s for the tag %s":                     "%s для тега %s",
	"Roles":                                 "Роли",
	"Users who sign in":                     "Учётные записи",
	"from the directory %s":                 "из каталога %s",
	"password and second factor":            "пароль и второй фактор",
	"password only":                         "только пароль",
	"disabled":                              "отключён",
	"Last sign-in:":                         "Последний вход:",
	"has never signed in":                   "входов не было",
	"Enable":                                "Включить",
	"Disable":                               "Отключить",
	"Remove":                                "Удалить",
	"Directories":                           "Каталоги",
	"Users with access files":               "Пользователи с файлами доступа",
	"Valid until":                           "Действует до",
	"Root on a node adds and revokes them:": "Их добавляет и отзывает root на узле:",
	"Root on a node adds a directory, and gives roles to its groups:": "Каталог добавляет root на узле, и он же даёт роли группам:",
	"No group has a role, so nobody can sign in through this directory.": "Ни у одной группы нет роли, поэтому через этот каталог " +
		"никто не войдёт.",
	"Users cannot be shown or changed without quorum.": "Без кворума нельзя просматривать и изменять пользователей.",
	"There is no local administrator, who can sign in while the directory is down. Root on a node adds the first one:": "Нет локального " +
		"администратора, который сможет войти при недоступном каталоге. Первого добавляет root на узле:",

	// The wizards for users.
	"Add a local user":                  "Добавить локального пользователя",
	"Change the roles of a user":        "Изменить роли пользователя",
	"Reset a password":                  "Сбросить пароль",
	"Disable a user":                    "Отключить пользователя",
	"Enable a user":                     "Включить пользователя",
	"Remove a user":                     "Удалить пользователя",
	"Role for the whole cluster":        "Роль для всего кластера",
	"sees everything":                   "видит всё",
	"also starts, stops and migrates":   "также запускает, останавливает и переносит",
	"also creates, changes and deletes": "также создаёт, изменяет и удаляет",
	"Roles by tag":                      "Роли по тегам",
	"Reader of the tags":                "Читатель для тегов",
	"Operator of the tags":              "Оператор для тегов",
	"Admin of the tags":                 "Администратор для тегов",
	"Add the user %s?":                  "Добавить пользователя %s?",
	"The roles of %s":                   "Роли пользователя %s",
	"A new password for %s":             "Новый пароль для %s",
	"Disable %s?":                       "Отключить %s?",
	"Enable %s?":                        "Включить %s?",
	"Remove the user %s?":               "Удалить пользователя %s?",
	"The user %s was added.":            "Пользователь %s добавлен.",
	"The user %s was changed.":          "Пользователь %s изменён.",
	"The user %s was disabled.":         "Пользователь %s отключён.",
	"The user %s was enabled.":          "Пользователь %s включён.",
	"The user %s was removed.":          "Пользователь %s удалён.",
	"there is no user %q":               "Пользователя %q нет",
	"the user would have no role: choose one, or enter a tag": "У пользователя не будет роли: выберите роль или введите тег",
	"At least 10 characters. The user can change it.":         "Не менее 10 символов. Пользователь может его сменить.",
	"Also remove the second factor, which the user has lost":  "Также удалить второй фактор, который пользователь потерял",
	"One tag per line. A user who has no role for the whole cluster sees only the VMs with these tags.": "По одному тегу в строке. " +
		"Пользователь без роли для всего кластера видит только машины с этими тегами.",
	"A local user signs in with a password, also while the directory is down.": "Локальный пользователь входит с паролем, " +
		"даже когда каталог недоступен.",
	"A user who loses a right is signed out, and needs `clusterctl login` again.": "Если пользователь теряет право, его сеансы " +
		"завершаются, и ему снова нужен `clusterctl login`.",
	"This ends the sessions and the access files of the user.": "Сеансы пользователя завершатся, а его файлы доступа перестанут действовать.",
	"The user cannot sign in until you enable the user again. All sessions and access files end.": "Пользователь не сможет войти, " +
		"пока вы его не включите. Все его сеансы завершатся, а файлы доступа перестанут действовать.",
	"The user can sign in again, with the previous roles.": "Пользователь снова сможет входить, с прежними ролями.",
	"The user can sign in again through the directory. To prevent that, disable the user instead.": "Пользователь сможет снова войти " +
		"через каталог. Чтобы этого не допустить, отключите его, а не удаляйте.",

	// Second factors, sessions, and the rules for signing in.
	"your second factor is locked after too many wrong codes: enter a recovery code, or have an administrator or root on" +
		" a node run `clusterctl user set NAME --unlock`": "" +
		"ваш второй фактор заблокирован после множества неверных кодов: введите код восстановления или попросите " +
		"администратора либо root на узле выполнить `clusterctl user set NAME --unlock`",
	"the name or the password is wrong, or the directory cannot be reached: local users can still sign in, and users of " +
		"another directory with its name in front of theirs": "" +
		"неверное имя или пароль, либо каталог недоступен: локальные пользователи по-прежнему могут войти, а " +
		"пользователи другого каталога — указав его имя перед своим",
	"your password has expired or must be changed: change it in the directory first": "" +
		"ваш пароль истёк или требует смены: сначала смените его в каталоге",
	"the directory does not let you sign in at this time or from here: ask its administrator": "" +
		"каталог не разрешает вам вход в это время или отсюда: обратитесь к его администратору",
	"the password is one of the most common ones: choose another, for example several unrelated words": "" +
		"это один из самых распространённых паролей: выберите другой, например несколько несвязанных слов",
	"the password is easy to guess from the name of the user, the cluster, a role or this product: choose another": "" +
		"пароль легко угадать по имени пользователя, кластера, роли или этого продукта: выберите другой",
	"changing the second factor needs a code of the current one, or a recovery code": "" +
		"для смены второго фактора нужен код текущего или код восстановления",
	"your role needs a second factor: you can replace it, but not remove it": "" +
		"для вашей роли нужен второй фактор: его можно заменить, но не удалить",
	"changing your own password or second factor needs the current one: use your account page": "" +
		"для смены своего пароля или второго фактора нужен текущий: откройте страницу своей учётной записи",
	"the response is not from the provider %s: begin again": "" +
		"ответ пришёл не от провайдера %s: начните заново",
	"Your role needs a second factor.":             "Для вашей роли нужен второй фактор.",
	"Code of your current second factor":           "Код текущего второго фактора",
	"That session or access file no longer works.": "Этот сеанс или файл доступа больше не действует.",
	"Unlock or remove a second factor":             "Разблокировать или удалить второй фактор",
	"First make sure that it is really this user who asks for it.": "" +
		"Сначала убедитесь, что об этом просит именно этот пользователь.",
	"unlock it":                       "разблокировать",
	"remove it":                       "удалить",
	"after too many wrong codes":      "после множества неверных кодов",
	"the user has lost it":            "пользователь его потерял",
	"Unlock the second factor of %s?": "Разблокировать второй фактор пользователя %s?",
	"Remove the second factor of %s?": "Удалить второй фактор пользователя %s?",
	"nobody":                          "никому",
	"admins":                          "администраторам",
	"operators and admins":            "операторам и администраторам",
	"all users":                       "всем пользователям",
	"Rules for signing in":            "Правила входа",
	"A user who needs a second factor and has none sets it up at the next sign-in.": "" +
		"Пользователь, которому нужен второй фактор, настроит его при следующем входе.",
	"Who needs a second factor":              "Кому нужен второй фактор",
	"Idle timeout of sessions":               "Тайм-аут бездействия сеансов",
	"The rules for signing in were changed.": "Правила входа изменены.",
	"Test a directory":                       "Проверить каталог",
	"Every node connects to every server of the directory.": "" +
		"Каждый узел подключается к каждому серверу каталога.",
	"Directory of users":                         "Каталог пользователей",
	"Test the directory %s?":                     "Проверить каталог %s?",
	"Every node can use every server of %s.":     "Каждому узлу доступен каждый сервер каталога %s.",
	"Not every node can use every server of %s.": "Не каждому узлу доступен каждый сервер каталога %s.",
	"%d min": "%d мин",
	"This browser is a wall display. To change anything, sign out and sign in again.": "" +
		"Этот браузер работает как настенное табло. Чтобы что-то изменить, выйдите и войдите снова.",
	"Use as a wall display": "Использовать как табло",
	"This browser then stays signed in for 12 hours without activity, but can only read.": "" +
		"Сеанс в этом браузере продлится 12 часов даже без действий, но только для просмотра.",
	"Your sessions and access files":    "Ваши сеансы и файлы доступа",
	"Session":                           "Сеанс",
	"Wall display":                      "Настенное табло",
	"Access file":                       "Файл доступа",
	"Created:":                          "Создан:",
	"Last used:":                        "Последнее использование:",
	"this session":                      "этот сеанс",
	"End it":                            "Завершить",
	"with a second factor":              "со вторым фактором",
	"locked after too many wrong codes": "заблокирован после множества неверных кодов",
	"Test from every node":              "Проверить с каждого узла",
	"Not set up yet by":                 "Ещё не настроили",
	"Change the rules":                  "Изменить правила",
}
